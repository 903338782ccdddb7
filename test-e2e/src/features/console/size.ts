import { appendFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Cluster } from '@millrace/chaos'
import { type Client, createClient } from '@millrace/client'
import { freePorts } from '@millrace/testing'
import { waitFor } from '../../harness/cluster/cluster-view.ts'
import { median } from '../../harness/report/statistics.ts'
import { cpuMs, residentBytes } from '../../harness/cluster/proc.ts'
import { closeCluster, prepareCluster } from '../../harness/cluster/local-cluster.ts'
import { markdownTable } from '../../harness/report/markdown-table.ts'
import { pagesOf } from './pages.ts'
import { PageClient } from './page-client.ts'

const TIMEOUT_MS = 900_000
const CONCURRENCY = 1_000
const CONCURRENT_GROUPS = 20
/** The maximum page load time. */
const MAX_MS = 1_000
/** The interval at which a browser refreshes an open page. */
const POLL_INTERVAL_MS = 10_000

export interface Size {
  readonly topics: number
  readonly partitions: number
  readonly groups: number
  readonly replicas: number
  /** The duration of each measurement. */
  readonly seconds: number
}

interface Load {
  readonly cpuPercent: readonly number[]
  readonly residentMb: readonly number[]
}

interface PageTimes {
  readonly path: string
  readonly requests: number
  readonly medianMs: number
  readonly slowestMs: number
}

/**
 * Runs the console inside a node, and measures its page load times and the extra load on that node. Returns whether
 * every page loaded fast enough.
 */
export async function measureSize(size: Size, say: (text: string) => void): Promise<boolean> {
  const cluster = await prepareCluster(3)
  let isGood = false
  try {
    const [port = 0] = await freePorts(1)
    appendFileSync(cluster.node(1).configFile, `console.listener=127.0.0.1:${port}\n`)
    await cluster.startAll()
    await fill(cluster, size, say)
    await sleep(POLL_INTERVAL_MS)
    const pids = cluster.nodes.map(({ pid }) => pid)
    sayLoad('the console of node 1 is idle', await loadOf(pids, size.seconds), say)
    const pageClient = new PageClient(`http://127.0.0.1:${port}`)
    await pageClient.untilRead(TIMEOUT_MS)
    sayLoad('its overview is open', await loadOf(pids, size.seconds, pageClient), say)
    const times = await timePages(pageClient, size)
    say(tableOf(times))
    isGood = times.every(({ slowestMs }) => slowestMs < MAX_MS)
    say(`${isGood ? 'Every' : 'Not every'} response took less than ${MAX_MS} ms.`)
    return isGood
  } finally {
    await closeCluster(cluster, !isGood)
  }
}

async function fill(cluster: Cluster, size: Size, say: (text: string) => void): Promise<void> {
  const startMs = performance.now()
  const done = (what: string): void => say(`${((performance.now() - startMs) / 1000).toFixed(0)} s: ${what}`)
  await using client = createClient({ bootstrap: cluster.bootstrap, retryTimeoutMs: TIMEOUT_MS })
  const partitions = Math.ceil(size.partitions / size.topics)
  const names = Array.from({ length: size.topics }, (_, at) => topicName(at))
  for (let at = 0; at < names.length; at += CONCURRENCY) {
    const some = names.slice(at, at + CONCURRENCY)
    await client.admin.createTopics(some.map((name) => ({ name, partitions, replicationFactor: size.replicas })))
    await allLed(client, some)
  }
  done(`${size.topics} topics with ${size.topics * partitions} partitions`)
  await using producer = client.producer({ deliveryTimeoutMs: TIMEOUT_MS })
  for (let at = 0; at < names.length; at += CONCURRENCY)
    await producer.sendAll(
      names
        .slice(at, at + CONCURRENCY)
        .flatMap((topic) => [0, 1].map(() => ({ topic, partition: 0, value: '{"total":1}' }))),
    )
  done('two records in each topic')
  for (let at = 0; at < size.groups; at += CONCURRENT_GROUPS)
    await Promise.all(
      Array.from({ length: Math.min(CONCURRENT_GROUPS, size.groups - at) }, (_, next) =>
        addGroup(client, at + next, size),
      ),
    )
  done(`${size.groups} groups that are behind`)
}

function topicName(at: number): string {
  return `shop-${at % 100}.events-${at}`
}

/** Adds a group that has consumed one of the two records in each of ten topics. */
async function addGroup(client: Client, group: number, { topics }: Size): Promise<void> {
  const read = new Set(Array.from({ length: 10 }, (_, at) => topicName((group * 5 + at) % topics)))
  const offsets = [...read].map((topic) => ({ topic, partition: 0, offset: 1 }))
  await client.admin.groups.alterOffsets(`reader-${group}`, offsets)
}

async function allLed(client: Client, topics: readonly string[]): Promise<void> {
  await waitFor('a leader of each partition', TIMEOUT_MS, async () => {
    const described = await client.admin.describeTopics(topics)
    if (described.every(({ partitions }) => partitions.every(({ leader }) => leader >= 0))) return true
    await sleep(500)
    return null
  })
}

/** The resources that the nodes use during an interval, optionally with the overview open. */
export async function loadOf(pids: readonly number[], seconds: number, pageClient?: PageClient): Promise<Load> {
  const before = pids.map(cpuMs)
  const startMs = performance.now()
  const endMs = startMs + seconds * 1000
  while (performance.now() < endMs) {
    await pageClient?.open('/')
    await sleep(Math.min(POLL_INTERVAL_MS, Math.max(0, endMs - performance.now())))
  }
  const tookMs = performance.now() - startMs
  return {
    cpuPercent: pids.map((pid, at) => (100 * (cpuMs(pid) - (before[at] as number))) / tookMs),
    residentMb: pids.map((pid) => residentBytes(pid) / 1e6),
  }
}

function sayLoad(when: string, { cpuPercent, residentMb }: Load, say: (text: string) => void): void {
  const list = (values: readonly number[]): string => values.map((value) => value.toFixed(0)).join(', ')
  say(`${when}: nodes use ${list(cpuPercent)} % of a core and ${list(residentMb)} MB`)
}

/**
 * Measures page load times by opening all pages in a loop, while the console keeps refreshing its view of the cluster.
 */
export async function timePages(pageClient: PageClient, { topics, seconds }: Size): Promise<readonly PageTimes[]> {
  const times = new Map(pagesOf(topicName(topics - 1), 'reader-0').map((path) => [path, [] as number[]]))
  for (const endMs = performance.now() + seconds * 1000; performance.now() < endMs;)
    for (const [path, taken] of times) {
      const { status, text, tookMs } = await pageClient.open(path)
      if (status !== 200) throw new Error(`${path} answered ${status}: ${text}`)
      taken.push(tookMs)
    }
  return [...times].map(([path, taken]) => ({
    path,
    requests: taken.length,
    medianMs: median(taken),
    slowestMs: Math.max(...taken),
  }))
}

export function tableOf(times: readonly PageTimes[]): string {
  return markdownTable(
    ['page', 'requests', 'median ms', 'slowest ms'],
    times.map(({ path, requests, medianMs, slowestMs }) => [
      path,
      String(requests),
      medianMs.toFixed(0),
      slowestMs.toFixed(0),
    ]),
  )
}

import { appendFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Client } from '@millrace/client'
import { freePorts } from '@millrace/testing'
import { batches } from '../../harness/batches.ts'
import { allLed } from '../../harness/cluster/cluster-view.ts'
import { median } from '../../harness/report/statistics.ts'
import { cpuMs, residentBytes } from '../../harness/cluster/proc.ts'
import { prepareCluster } from '../../harness/cluster/local-cluster.ts'
import { Stage } from '../../harness/trial/stage.ts'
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

/**
 * Runs the console inside a node, and measures its page load times and the extra load on that node. Returns whether
 * every page loaded fast enough.
 */
export async function measureSize(size: Size, say: (text: string) => void): Promise<boolean> {
  await using stage = new Stage({ say, keepsFiles: true })
  const cluster = await prepareCluster(3)
  const [port = 0] = await freePorts(1)
  appendFileSync(cluster.node(1).configFile, `console.listener=127.0.0.1:${port}\n`)
  await stage.open(cluster)
  await fill(stage.connect({ retryTimeoutMs: TIMEOUT_MS }), size, say)
  await sleep(POLL_INTERVAL_MS)
  const pids = cluster.nodes.map(({ pid }) => pid)
  say(`the console of node 1 is idle: ${await loadOf(pids, size.seconds)}`)
  const pageClient = new PageClient(`http://127.0.0.1:${port}`)
  await pageClient.untilRead(TIMEOUT_MS)
  say(`its overview is open: ${await loadOf(pids, size.seconds, pageClient)}`)
  const rows = Array.from(await timePages(pageClient, size), ([page, times]) => ({
    page,
    requests: times.length,
    'median ms': Math.round(median(times)),
    'slowest ms': Math.floor(Math.max(...times)),
  }))
  stage.table('pages', rows)
  const isGood = rows.every((row) => row['slowest ms'] < MAX_MS)
  say(`${isGood ? 'Every' : 'Not every'} response took less than ${MAX_MS} ms.`)
  stage.keepsFiles = !isGood
  return isGood
}

async function fill(client: Client, size: Size, say: (text: string) => void): Promise<void> {
  const startMs = performance.now()
  const done = (what: string): void => say(`${((performance.now() - startMs) / 1000).toFixed(0)} s: ${what}`)
  const partitions = Math.ceil(size.partitions / size.topics)
  const names = Array.from(batches(size.topics, CONCURRENCY), (batch) => batch.map(topicName))
  for (const some of names) {
    await client.admin.createTopics(some.map((name) => ({ name, partitions, replicationFactor: size.replicas })))
    await allLed(client, some, 'a leader')
  }
  done(`${size.topics} topics with ${size.topics * partitions} partitions`)
  await using producer = client.producer({ deliveryTimeoutMs: TIMEOUT_MS })
  for (const some of names)
    await producer.sendAll(some.flatMap((topic) => [0, 1].map(() => ({ topic, partition: 0, value: '{"total":1}' }))))
  done('two records in each topic')
  for (const groups of batches(size.groups, CONCURRENT_GROUPS))
    await Promise.all(groups.map((group) => addGroup(client, group, size)))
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

/** Describes the resources that the nodes use during an interval, optionally with the overview open. */
async function loadOf(pids: readonly number[], seconds: number, pageClient?: PageClient): Promise<string> {
  const before = pids.map(cpuMs)
  const startMs = performance.now()
  const endMs = startMs + seconds * 1000
  while (performance.now() < endMs) {
    await pageClient?.open('/')
    await sleep(Math.min(POLL_INTERVAL_MS, Math.max(0, endMs - performance.now())))
  }
  const tookMs = performance.now() - startMs
  const cpuPercent = pids.map((pid, at) => Math.round((100 * (cpuMs(pid) - (before[at] as number))) / tookMs))
  const residentMb = pids.map((pid) => Math.round(residentBytes(pid) / 1e6))
  return `nodes use ${cpuPercent.join(', ')} % of a core and ${residentMb.join(', ')} MB`
}

/**
 * Measures page load times by opening all pages in a loop, while the console keeps refreshing its view of the cluster.
 */
async function timePages(pageClient: PageClient, { topics, seconds }: Size): Promise<Map<string, number[]>> {
  const times = new Map(pagesOf(topicName(topics - 1), 'reader-0').map((path) => [path, [] as number[]]))
  for (const endMs = performance.now() + seconds * 1000; performance.now() < endMs;)
    for (const [path, taken] of times) {
      const { status, text, tookMs } = await pageClient.open(path)
      if (status !== 200) throw new Error(`${path} answered ${status}: ${text}`)
      taken.push(tookMs)
    }
  return times
}

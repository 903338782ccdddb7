// The noisy-neighbor workloads that run alongside the measured producer.
import { once } from 'node:events'
import { readdirSync } from 'node:fs'
import type { IncomingMessage } from 'node:http'
import { get } from 'node:https'
import { connect as connectTcp, type Socket } from 'node:net'
import { constants, getPriority, setPriority } from 'node:os'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect, createSecureContext } from 'node:tls'
import { type Feature, RECORD_BYTES, type Site, TIMEOUT_MS } from './site.ts'

const TLS_CLIENTS = 1000
const POLL_MS = 100
/**
 * How long to wait after changing a topic config. Kafka's brokers apply the change only some time after the controller
 * has responded.
 */
const CONFIG_DELAY_MS = 500
/** An ApiVersions v0 request, with its length prefix and no client ID. */
const API_VERSIONS = Buffer.from('0000000a0012000000000001ffff', 'hex')

/** One run of a noisy-neighbor workload. */
export interface Round {
  readonly site: Site
  /** An empty topic with one partition on node 1. */
  readonly topic: string
  /** The number of records, which is a multiple of 1,000. */
  readonly records: number
  /** Resources to dispose of after the measurement. */
  readonly cleanup: DisposableStack
}

export interface Neighbour {
  readonly name: string
  readonly title: string
  readonly unit: string
  readonly needs?: Feature
  /**
   * Does the unmeasured setup, and returns the function to measure. That function resolves with the amount of work
   * done, for reporting in `unit`.
   */
  prepare(round: Round): Promise<() => Promise<number>>
}

export const NEIGHBOURS: readonly Neighbour[] = [
  {
    name: 'nothing',
    title: 'Nothing',
    unit: '',
    prepare:
      async ({ records }) =>
      () =>
        sleep(Math.max(1000, records / 120), 0),
  },
  { name: 'replay', title: 'An uncached replay', unit: 'MB/s', prepare: replay },
  { name: 'load', title: 'A bulk load', unit: 'MB/s', prepare: load },
  { name: 'compaction', title: 'Compaction', unit: 'MB/s', prepare: compaction },
  { name: 'replica', title: 'A replica that catches up', unit: 'MB/s', needs: 'second node', prepare: replica },
  { name: 'tls', title: '1,000 TLS handshakes', unit: 'clients/s', prepare: handshakes },
  { name: 'search', title: 'A console search', unit: 'MB/s', needs: 'console', prepare: search },
  { name: 'restore-point', title: 'A restore point', unit: 'MB/s', needs: 'bucket', prepare: restorePoint },
]

type Prepared = ReturnType<Neighbour['prepare']>

export async function until(what: string, isDone: () => boolean | Promise<boolean>): Promise<void> {
  for (const endMs = performance.now() + TIMEOUT_MS; !(await isDone()); await sleep(POLL_MS))
    if (performance.now() > endMs) throw new Error(`${what} did not finish within ${TIMEOUT_MS / 1000} s`)
}

function megabytes(records: number): number {
  return (records * RECORD_BYTES) / 1e6
}

async function fillUncached({ site, topic, records }: Round): Promise<void> {
  await site.load(topic, records)
  await site.evict(topic)
}

async function load({ site, topic, records }: Round): Prepared {
  return () => site.load(topic, records).then(() => megabytes(records))
}

async function replay(round: Round): Prepared {
  const { site, topic, records } = round
  await fillUncached(round)
  // Enlarge librdkafka's queue, because it stops fetching for a second whenever the queue is full.
  const queue = ['-X', 'queued.min.messages=10000000', '-X', 'queued.max.messages.kbytes=1000000']
  return async () => megabytes((await site.kcat(topic, '-C', '-c', `${records}`, '-f', '.', ...queue)).length)
}

async function compaction({ site, topic, records: all }: Round): Prepared {
  const { admin } = site.client
  const records = all / 2
  await site.load(topic, records)
  // The active segment is never compacted, so force a roll with one more record.
  await admin.alterTopicConfigs(topic, { 'segment.ms': '1' })
  await sleep(CONFIG_DELAY_MS)
  await site.load(topic, 1)
  await site.evict(topic)
  const lastReplaced = `${records - 2}`
  const fetchOne = ['-C', '-o', lastReplaced, '-c', '1', '-f', '%o', '-X', 'fetch.wait.max.ms=10']
  return async () => {
    await admin.alterTopicConfigs(topic, { 'cleanup.policy': 'compact' })
    await until('compaction', async () => (await site.kcat(topic, ...fetchOne)) !== lastReplaced)
    return megabytes(records)
  }
}

async function replica(round: Round): Prepared {
  const { site, topic, records } = round
  const { admin } = site.client
  await fillUncached(round)
  return async () => {
    await admin.reassign(topic, [{ partition: 0, replicas: [1, 2] }])
    await until('the new replica', async () => (await admin.describeTopic(topic)).partitions[0]?.isr.length === 2)
    return megabytes(records)
  }
}

/**
 * Prepares a burst of TLS handshakes. The TCP connections are opened first, so that the handshakes arrive together, as
 * they would from many machines.
 */
async function handshakes({ site, cleanup }: Round): Prepared {
  const at = { host: '127.0.0.1', port: site.tlsPort }
  const secureContext = createSecureContext({ ca: site.ca.certificate })
  const sockets: Socket[] = []
  while (sockets.length < TLS_CLIENTS) {
    const socket = cleanup.adopt(connectTcp(at), (opened) => void opened.destroy())
    await once(
      socket.on('error', () => {}),
      'connect',
    )
    sockets.push(socket)
    // Pause regularly, because Kafka's listen backlog holds only 50 connections.
    if (sockets.length % 20 === 0) await sleep(20)
  }
  const greet = (socket: Socket): Promise<unknown> =>
    new Promise((resolve, reject) => {
      const secure = connect({ ...at, socket, secureContext }, () => secure.write(API_VERSIONS))
      secure.setTimeout(TIMEOUT_MS, () => secure.destroy())
      secure
        .on('data', resolve)
        .on('error', reject)
        .on('close', () => reject(new Error('a TLS client got no response')))
    })
  // Lower the clients' priority. They use as much CPU as the node, but in production would run on other machines.
  cleanup.adopt(getPriority(), setProcessPriority)
  setProcessPriority(constants.priority.PRIORITY_LOW)
  return async () => (await Promise.all(sockets.map(greet))).length
}

function setProcessPriority(priority: number): void {
  for (const thread of readdirSync('/proc/self/task')) setPriority(Number(thread), priority)
}

interface MessagesPage {
  readonly search?: { readonly isDone: boolean; readonly readRecords: number; readonly problem: object | null }
}

async function search(round: Round): Prepared {
  const { site, topic, records } = round
  const headers = { accept: 'application/json', cookie: '' }
  const open = async (query: string): Promise<MessagesPage | null> => {
    const url = `https://127.0.0.1:${site.consolePort}/topics/${topic}${query}`
    const options = { headers, ca: site.ca.certificate, signal: AbortSignal.timeout(TIMEOUT_MS) }
    const [response] = (await once(get(url, options), 'response')) as [IncomingMessage]
    headers.cookie = response.headers['set-cookie']?.[0]?.split(';')[0] ?? headers.cookie
    const body = await text(response)
    return response.statusCode === 200 ? (JSON.parse(body) as MessagesPage) : null
  }
  await fillUncached(round)
  await until('the page of the topic', async () => (await open('')) !== null)
  return async () => {
    await until('the search', async () => {
      const state = (await open(`?filter=${encodeURIComponent('value.id < 0')}`))?.search
      if (state?.problem !== null || (state.isDone && state.readRecords !== records))
        throw new Error(`the search has failed: ${JSON.stringify(state)}`)
      // Poll twice a second, as a browser does.
      return state.isDone || sleep(500 - POLL_MS, false)
    })
    return megabytes(records)
  }
}

async function restorePoint(round: Round): Prepared {
  const { admin } = round.site.client
  await fillUncached(round)
  await admin.alterTopicConfigs(round.topic, { 'backup.enable': 'true' })
  return async () => (await admin.backUpCluster({ signal: AbortSignal.timeout(TIMEOUT_MS) })).uploadedBytes / 1e6
}

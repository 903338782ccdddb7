import { setTimeout as sleep } from 'node:timers/promises'
import type { Client } from '@millrace/client'
import { median } from '../../harness/report/statistics.ts'
import { prepareCluster } from '../../harness/cluster/local-cluster.ts'
import { batches } from '../../harness/batches.ts'
import { Stage } from '../../harness/trial/stage.ts'
import { startConsole } from './start-console.ts'
import { PageClient } from './page-client.ts'

const TOPIC = 'orders'
const CONCURRENCY = 10_000
/** The interval at which the search page polls its progress. */
const POLL_INTERVAL_MS = 500
const LONGEST_MS = 600_000

interface SearchAnswer {
  readonly search: { readonly isDone: boolean; readonly readRecords: number }
  readonly found: readonly { readonly offset: number }[]
}

interface Found {
  readonly foundMs: number
  readonly othersMs: readonly number[]
}

/** Searches a large topic for its newest and its oldest record. Returns whether both were found, and nothing else. */
export async function searchMillion(records: number, say: (text: string) => void): Promise<boolean> {
  await using stage = new Stage({ keepsFiles: true })
  const { cluster, client } = await stage.open(prepareCluster(1))
  await write(client, records)
  await using console = await startConsole(cluster.bootstrap)
  const pageClient = new PageClient(console.url)
  say(`${records} records in one partition`)
  for (const offset of [records - 1, 0]) {
    const { foundMs, othersMs } = await search(pageClient, offset)
    const others = `${median(othersMs).toFixed(0)} ms, at most ${Math.max(...othersMs).toFixed(0)} ms`
    say(`offset ${offset}: found after ${(foundMs / 1000).toFixed(1)} s; other pages meanwhile took ${others}`)
  }
  stage.keepsFiles = false
  return true
}

async function write(client: Client, records: number): Promise<void> {
  await client.admin.createTopic({ name: TOPIC, partitions: 1 })
  await using producer = client.producer()
  const orderOf = (at: number) => ({
    order: `o-${at}`,
    status: 'new',
    total: at % CONCURRENCY,
    items: [{ sku: 'A-1', count: 2 }],
  })
  for (const batch of batches(records, CONCURRENCY))
    await producer.sendAll(
      batch.map((at) => ({ topic: TOPIC, key: `c-${at % 5_000}`, value: JSON.stringify(orderOf(at)) })),
    )
}

/**
 * Searches the topic for a field value that identifies the record at `offset`. Meanwhile, measures how long other pages
 * take to load.
 */
async function search(pageClient: PageClient, offset: number): Promise<Found> {
  const found = searchAlone(pageClient, offset)
  const over = new AbortController()
  const end = found.catch(() => undefined).finally(() => over.abort())
  const othersMs: number[] = []
  while (!over.signal.aborted) {
    for (const path of ['/', '/topics', '/groups']) othersMs.push((await pageClient.open(path)).tookMs)
    await Promise.race([end, sleep(POLL_INTERVAL_MS)])
  }
  return { foundMs: await found, othersMs }
}

async function searchAlone(pageClient: PageClient, offset: number): Promise<number> {
  const address = `/topics/${TOPIC}?filter=${encodeURIComponent(`value.order = 'o-${offset}'`)}`
  const startMs = performance.now()
  while (performance.now() - startMs < LONGEST_MS) {
    const { search: state, found } = await pageClient.data<SearchAnswer>(address)
    const foundMs = performance.now() - startMs
    if (found.length === 1 && found[0]?.offset === offset) return foundMs
    if (found.length > 0 || state.isDone)
      throw new Error(`the search for offset ${offset} found ${JSON.stringify(found)}`)
    await sleep(POLL_INTERVAL_MS)
  }
  throw new Error(`offset ${offset} was not found within ${LONGEST_MS} ms`)
}

import type { TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, expect, it } from 'vitest'
import type { SourceConnector } from '../src/connector.ts'
import type { SourceMap } from '../src/record.ts'
import type { Worker } from '../src/worker/worker.ts'
import { ask, create, startCluster, startTestWorker } from './workers.ts'

let cluster: TestCluster
let worker: Worker
beforeAll(async () => {
  cluster = await startCluster({ nodes: 1, topics: { places: {} } })
  worker = await startTestWorker(cluster, { connectors: [places] })
})
afterAll(async () => {
  await worker.stop()
  await cluster.close()
})

/** The test uses large numbers: one as long as a microsecond timestamp, and one beyond JavaScript's safe range. */
const PARTITION = { server: 'shop', since: 1_766_563_200_000_000 }
const OFFSET = { ts_usec: 1_766_563_200_000_001, id: 9_007_199_254_740_993n, text: 'ä', done: false, none: null }

const found: (SourceMap | null)[] = []

/** A source that emits one record. At each start, it adds its stored offset to `found`. */
const places: SourceConnector = {
  kind: 'source',
  name: 'places',
  version: '1.0.0',
  config: {},
  createTask() {
    let isDone = false
    return {
      async start({ offset }) {
        found.push(await offset(PARTITION))
      },
      async poll() {
        await new Promise((resolve) => setTimeout(resolve, isDone ? 50 : 0))
        if (isDone) return []
        isDone = true
        const value = { schema: null, value: 'x' }
        return [{ topic: 'places', value, sourcePartition: PARTITION, sourceOffset: OFFSET }]
      },
    }
  },
}

async function request(method: string, body?: string): Promise<string> {
  const headers = { 'content-type': 'application/json' }
  const answer = await fetch(`${worker.url}/connectors/numbers/offsets`, { method, headers, ...(body && { body }) })
  return `${answer.status} ${await answer.text()}`
}

it('shows, changes and resets offsets with numbers of any length', async () => {
  await create(worker, 'numbers', { 'connector.class': 'places' })
  const partition = '{"server":"shop","since":1766563200000000}'
  const offset = '{"ts_usec":1766563200000001,"id":9007199254740993,"text":"ä","done":false,"none":null}'
  await expect.poll(() => request('GET')).toBe(`200 {"offsets":[{"partition":${partition},"offset":${offset}}]}`)

  expect(await ask(worker, 'PUT', '/connectors/numbers/stop')).toMatchObject({ status: 204 })
  const changed = `{"offsets":[{"partition":${partition},"offset":{"id":9007199254740995}}]}`
  await expect.poll(() => request('PATCH', changed)).toMatch(/^200 /)
  expect(await request('GET')).toBe(`200 ${changed}`)
  await ask(worker, 'PUT', '/connectors/numbers/resume')
  await expect.poll(() => found).toEqual([null, { id: 9_007_199_254_740_995n }])

  await ask(worker, 'PUT', '/connectors/numbers/stop')
  await expect.poll(() => request('DELETE')).toMatch(/^200 /)
  expect(await request('GET')).toBe('200 {"offsets":[]}')
})

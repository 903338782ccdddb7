import { type Data, type RecordToPut, runSink, type SinkRun } from '@millrace/connect'
import { expect, it } from 'vitest'
import { type Draw, drawOf } from '../../connect/test/draw.ts'
import { batchSeeds, putInRandomBatches } from '../../connect/test/random-batches.ts'
import { elasticsearchSink } from '../src/index.ts'
import { type Fields, updated } from './fake-cluster.ts'

/** A server that rejects documents with text in the field `n`. */
export interface TestIndex extends AsyncDisposable {
  readonly url: string
  documents(): Promise<Fields>
}

const UNAVAILABLE = '__debezium_unavailable_value'
const STEPS = 60
const plain = (value: unknown): Data => ({ schema: null, value })

interface Scenario {
  readonly topic: string
  readonly method: 'insert' | 'upsert'
  readonly partitions: number
}

/**
 * Generates random records, and the documents that result from applying them one by one.
 *
 * A single-partition scenario includes primary key changes. In a multi-partition scenario, the key type changes halfway
 * through, which moves keys to other partitions. All timestamps in the second half are later than those in the first,
 * but within each half they are random.
 */
function drawHistory(
  { topic, method, partitions }: Scenario,
  draw: Draw,
): { records: RecordToPut[]; expected: Fields } {
  const records: RecordToPut[] = []
  const documents = new Map<number, Fields>()
  const ids = [0, 1, 2, 3, 4]
  for (let step = 0; step < STEPS; step++) {
    const half = Math.floor((2 * step) / STEPS)
    const add = (id: number, value: Fields | null, headers: RecordToPut['headers'] = []): void => {
      const timestamp = 1_700_000_000_000 + 100 * half + draw(0, 50)
      records.push({
        topic,
        partition: (id + half) % partitions,
        timestamp,
        key: plain({ id }),
        value: plain(value),
        headers,
      })
    }
    const [slot, kind] = [draw(0, ids.length - 1), draw(1, 10)]
    const id = ids[slot] as number
    const old = documents.get(id)
    const row = { n: step, [`f${draw(1, 2)}`]: [null, { a: step }, { b: step }][draw(0, 2)], body: `body ${step}` }
    const store = (to: number, fields: Fields): unknown =>
      documents.set(to, method === 'upsert' ? (updated(documents.get(to), fields) as Fields) : fields)
    if (kind === 1) {
      add(id, null)
      documents.delete(id)
    } else if (kind === 2) add(id, { ...row, n: 'malformed' })
    else if (kind <= 6 || old === undefined) {
      add(id, row)
      store(id, row)
    } else if (kind <= 8 || partitions > 1) {
      add(id, { ...row, body: UNAVAILABLE })
      store(id, { ...row, body: old['body'] })
    } else {
      const next = (ids[slot] = 100 + step)
      add(id, null, [{ key: '__debezium.newkey', ...plain({ id: next }) }])
      add(next, { ...row, body: UNAVAILABLE }, [{ key: '__debezium.oldkey', ...plain({ id }) }])
      documents.delete(id)
      store(next, { ...row, body: old['body'] })
    }
  }
  return { records, expected: Object.fromEntries(documents) }
}

export function describeBatches(
  create: (name: string, mappings: object, draw: Draw) => Promise<TestIndex>,
  seeds: number,
): void {
  it.each(batchSeeds(seeds))(
    'gives the same index for any batches, rejections and restarts (seed %i)',
    async (seed) => {
      const draw = drawOf(seed)
      const scenario: Scenario = {
        topic: `random-${seed}`,
        method: seed % 3 === 0 ? 'upsert' : 'insert',
        partitions: seed % 2 === 0 ? 1 : 3,
      }
      const { topic, method, partitions } = scenario
      const { records, expected } = drawHistory(scenario, draw)
      const versions = draw(0, 1) === 0 ? 'timestamps' : `offsets of topic a with ${partitions} partitions`
      await using index = await create(
        topic,
        { properties: { n: { type: 'long' } }, _meta: { document_versions: versions } },
        draw,
      )
      const config = {
        'connection.url': index.url,
        'write.method': method,
        'behavior.on.null.values': 'delete',
        'batch.size': String(draw(1, 20)),
      }
      const runs: SinkRun[] = []
      await putInRandomBatches(records, draw, async () => {
        const run = await runSink(elasticsearchSink, config, { topics: { [topic]: { id: 'a', partitions } } })
        runs.push(run)
        return run
      })
      // A later record of the same document would hide that a valid one was skipped.
      const skipped = runs
        .flatMap(({ rejected }) => rejected)
        // A key change that is replayed after a crash can be reported too, but its document is written.
        .filter(({ error }) => !error.message.includes('was written without'))
        .map(({ record }) => record.value.value as Fields | null)
      expect(
        skipped.filter((value) => value?.['n'] !== 'malformed'),
        'valid records that were skipped',
      ).toEqual([])
      expect(await index.documents()).toEqual(expected)
    },
  )
}

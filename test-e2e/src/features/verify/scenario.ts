import { deepStrictEqual, equal } from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { seededRandom } from '../../harness/cluster/chance.ts'
import { connect } from '../../harness/databases/connection.ts'
import type { Differences, Report, Run, Fixture } from './scene.ts'

export interface ScenarioOptions {
  readonly rows: number
  readonly withSink: boolean
  readonly onStep: (step: string, run: Run) => void
}

const COLUMNS = '(id bigint PRIMARY KEY, item varchar(80) NOT NULL, price decimal(10, 2), amount int)'
const WRITE_PAUSE_MS = 100
/**
 * For tables with more rows than this, a single --repair run both finds and fixes the planted differences. That saves
 * one scan of the table.
 */
const FEW_ROWS = 100_000
/**
 * The lowest key that the writer changes. Differences are planted in rows with lower keys, so that the writer cannot
 * overwrite them.
 */
const FIRST_WRITTEN = 10
const PLANTED = ['changed {"id":2} amount', 'missing {"id":1}', 'surplus {"id":-1}']

/**
 * Verifies a table while it is being written: first without differences, then with three planted differences, and again
 * after they are repaired. Throws if any result is wrong.
 */
export async function verifyUnderWrites(fixture: Fixture, { rows, withSink, onStep }: ScenarioOptions): Promise<void> {
  const verified = async (step: string, args: readonly string[], code: number): Promise<Report['tables'][number]> => {
    const run = await fixture.verify([...args, '--json'])
    onStep(step, run)
    equal(run.code, code, `${step}: ${run.stdout}${run.stderr}`)
    const [table] = (JSON.parse(run.stdout) as Report).tables
    deepStrictEqual(table?.unverified, [])
    return table
  }
  await fill(fixture, rows)
  const source = await fixture.capture('orders')
  await using _ = await keepWriting(fixture, rows)
  await verified('no difference', [source], 0)
  if (withSink) {
    await fixture.sql.query(`CREATE TABLE orders_copy ${COLUMNS}`)
    const sink = await fixture.copy('orders', { 'field.exclude.list': 'price' })
    await verified('sink, no difference', [sink], 0)
    await plantInTable(fixture)
    deepStrictEqual(namesOf((await verified('sink, three differences', [sink], 1)).differences), PLANTED)
  }
  await plantInTopic(fixture)
  if (rows <= FEW_ROWS)
    deepStrictEqual(namesOf((await verified('three differences', [source], 1)).differences), PLANTED)
  deepStrictEqual(namesOf((await verified('with --repair', [source, '--repair'], 0)).beforeRepair), PLANTED)
  await verified('after the repair', [source], 0)
}

export function namesOf(differences: Differences | undefined): readonly string[] {
  return (differences?.keys ?? []).map(({ kind, key, columns = [] }) => [kind, key, ...columns].join(' ')).toSorted()
}

async function fill({ sql }: Fixture, rows: number): Promise<void> {
  await sql.query(`CREATE TABLE orders ${COLUMNS}`)
  await sql.query("INSERT INTO orders VALUES (1, 'a pen with a long description of what it can do', 12.50, 1)")
  for (let count = 1; count < rows; count *= 2)
    await sql.query(
      `INSERT INTO orders SELECT id + ${count}, CONCAT('item ', id * 7919, ' with a description of what it can do'), id % 1000 + 0.25, id % 7 FROM orders WHERE id <= ${rows - count}`,
    )
}

/** Keeps inserting, updating, deleting and rekeying rows across the table, and updates one hot row constantly. */
async function keepWriting({ name, server }: Fixture, rows: number): Promise<AsyncDisposable> {
  const [sql, chance, ending] = [await connect(name, server), seededRandom(rows), new AbortController()]
  const anyId = (): number => FIRST_WRITTEN + 1 + Math.floor(chance() * (rows - FIRST_WRITTEN))
  const write = async (): Promise<void> => {
    for (let next = rows + 1; !ending.signal.aborted; next += 2) {
      const again = anyId()
      const statements = [
        `UPDATE orders SET amount = amount + 1 WHERE id IN (${FIRST_WRITTEN}, ${anyId()})`,
        `DELETE FROM orders WHERE id IN (${anyId()}, ${again})`,
        `INSERT INTO orders VALUES (${again}, 'again', NULL, 0), (${next}, 'new', 1.00, 0)`,
        `UPDATE orders SET id = ${next + 1} WHERE id = ${anyId()}`,
      ]
      await sql.query(`BEGIN; ${statements.join('; ')}; COMMIT`)
      await sleep(WRITE_PAUSE_MS)
    }
  }
  const writing = write().finally(() => void sql.close())
  writing.catch(() => undefined)
  return { [Symbol.asyncDispose]: () => (ending.abort(), writing) }
}

async function plantInTable({ sql }: Fixture): Promise<void> {
  await sql.query('DELETE FROM orders_copy WHERE id = 1')
  await sql.query('UPDATE orders_copy SET amount = 99 WHERE id = 2')
  await sql.query("INSERT INTO orders_copy VALUES (-1, 'surplus', NULL, 0)")
}

/** Writes records to the topic that correspond to no change in the database. */
async function plantInTopic(fixture: Fixture): Promise<void> {
  const topic = fixture.topicOf('orders')
  let event = { after: {} }
  for await (const { key, value } of fixture.client.consumer({ assign: [{ topic }], until: 'end' })) {
    if (Buffer.from(key ?? []).toString() !== '{"id":2}') continue
    event = JSON.parse(Buffer.from(value ?? []).toString()) as typeof event
    break
  }
  const changed = (change: object): string => JSON.stringify({ ...event, after: { ...event.after, ...change } })
  await using producer = fixture.client.producer()
  await producer.sendAll([
    { topic, key: '{"id":1}', value: null },
    { topic, key: '{"id":2}', value: changed({ amount: 99 }) },
    { topic, key: '{"id":-1}', value: changed({ id: -1 }) },
  ])
}

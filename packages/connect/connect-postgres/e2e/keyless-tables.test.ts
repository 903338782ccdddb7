// Randomly interrupts the reads of a table without a key. Its records never replace each other, so each must come once.
import type { SourceRun } from '@millrace/connect'
import { HAS_SERVERS, type TestServer } from '@millrace/test-servers'
import { afterAll, beforeAll, expect, inject, it } from 'vitest'
import { changeOf } from '../../cdc/test/records.ts'
import { drawOf } from '../../connect/test/draw.ts'
import { createDatabase, skipAhead, startServer, streaming } from './databases.ts'

const SEED = Number(process.env['MILLRACE_SEED'] ?? 1)
const SEEDS = Array.from({ length: 12 * inject('depth') }, (_, at) => SEED + at)
const TABLE = 'CREATE TABLE visits AS SELECT generate_series(1, 4) AS id'

let server: TestServer
beforeAll(async () => {
  if (HAS_SERVERS) server = await startServer('postgres')
})
afterAll(async () => {
  if (HAS_SERVERS) await server[Symbol.asyncDispose]()
})

/** Applies the next record to the topic, if one comes soon. */
async function replay(run: SourceRun, topic: number[]): Promise<void> {
  const records = await run.take(1, 30).catch((error: Error) => {
    if (!error.message.startsWith('only 0')) throw error
    skipAhead(1_000)
    return []
  })
  for (const [operation, row] of records.map(changeOf))
    if (operation === 't') topic.length = 0
    else topic.push(Number(row?.['id']))
}

it.skipIf(!HAS_SERVERS).each(SEEDS)('a topic has each row once, or the status names it (seed %i)', async (seed) => {
  const draw = drawOf(seed)
  const [isAddedLater, hasTruncations, stops] = [draw(0, 2) === 0, draw(0, 1) === 0, draw(0, 2)]
  const settings = {
    'skipped.operations': hasTruncations ? 'none' : 't',
    'snapshot.mode': draw(0, 3) === 0 ? 'always' : 'initial',
  }
  await using database = await createDatabase(server, isAddedLater ? '' : TABLE)
  let run = await database.read(settings)
  await using _ = { [Symbol.asyncDispose]: () => run.stop().catch(() => undefined) }
  if (isAddedLater) await streaming(run).then(() => database.sql.query(TABLE))
  const [topic, ids]: [number[], number[]] = [[], [1, 2, 3, 4]]
  for (let left = stops; left > 0; left--) {
    const last = draw(1, ids.length)
    const isAtRest = (): boolean =>
      run.reports.statuses[0]?.startsWith('reading') === true && topic.includes(ids.length)
    while (topic.at(-1) !== last && !isAtRest()) await replay(run, topic)
    await run.commit()
    await run.stop()
    await database.sql.query(`INSERT INTO visits VALUES (${ids.push(ids.length + 1)})`)
    run = await database.read(settings, { offsets: run.offsets })
  }
  while (!/^reading changes at [^;]+(; warning.*)?$/.test(run.reports.statuses[0] ?? '') || !topic.includes(ids.length))
    await replay(run, topic)
  await database.sql.query(`INSERT INTO visits VALUES (${ids.push(ids.length + 1)})`)
  while (!topic.includes(ids.length)) await replay(run, topic)
  const isNamed = run.reports.statuses[0]?.includes('public.visits may have rows twice') === true
  expect(isNamed && (hasTruncations || stops === 0), 'whether the warning is needless').toBe(false)
  expect((isNamed ? [...new Set(topic)] : topic).toSorted((one, other) => one - other)).toEqual(ids)
})

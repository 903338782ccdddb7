import { jdbcSink } from '../../../../packages/connect/connect-jdbc/src/index.ts'
import { type RecordToPut, runSink } from '../../../../packages/connect/connect/src/index.ts'
import { type Database, readColumn } from './database.ts'
import { type Outcomes, type Sample, schemaId, toRecordValue } from './samples.ts'

const SETTINGS = {
  'auto.create': 'true',
  'insert.mode': 'upsert',
  'pk.mode': 'record_value',
  'pk.fields': 'id',
}

/** Stores records, and returns the errors by offset. */
async function store({ url }: Database, records: readonly RecordToPut[]): Promise<ReadonlyMap<number, Error>> {
  await using sink = await runSink(jdbcSink, { 'connection.url': url, ...SETTINGS })
  // The batches are small, because each rejected record makes the sink bisect its batch.
  for (let at = 0; at < records.length; at += 100) await sink.put(records.slice(at, at + 100))
  return new Map(sink.rejected.map(({ record, error }) => [record.offset, error]))
}

/** Writes each sample to a column of its original type. */
export async function checkCopies(database: Database, samples: readonly Sample[], outcomes: Outcomes): Promise<void> {
  const errors = await store(
    database,
    samples.map((sample, id) => ({ topic: 'copied', value: toRecordValue(sample, id, sample.cell.column) })),
  )
  for (const [column, own] of Map.groupBy(samples.entries(), ([, { cell }]) => cell.column)) {
    const { cell } = own[0]![1]
    const originals = await readColumn(database, 'matrix', cell)
    const copies = await readColumn(database, `copied WHERE id IN (${own.map(([id]) => id).join()})`, cell)
    for (const [id, sample] of own)
      if (errors.has(id)) outcomes.refuse(sample, 'copy', { error: errors.get(id), column })
      else outcomes.compare(sample, 'copy', { actual: copies.get(id), expected: originals.get(sample.cell.id) })
  }
}

/** The types that all databases have. */
const PORTABLE =
  /^(?:\w*int|integer|numeric|decimal|real|float|double|varchar|text|bytea|blob|date|datetime|time|timestamp|timestamptz|uuid)\b[^[]*$/

let tables = 0

/** Writes the samples of portable types to tables that the sink creates, possibly in another kind of database. */
export async function checkCreated(
  { from, to }: { from: Database; to: Database },
  samples: readonly Sample[],
  outcomes: Outcomes,
): Promise<void> {
  const stage = `new ${to.name} table`
  // Without its logical type, a value is stored as the number or text that the record has.
  const typed = samples.filter(
    ({ cell, schema, routes }) =>
      PORTABLE.test(cell.type) &&
      !cell.type.includes('point') &&
      schema !== null &&
      routes.some((route) => /default > (json|avro)/.test(route)),
  )
  const groups = Array.from(Map.groupBy(typed, ({ schema }) => schemaId(schema)).values(), (own) => ({
    own,
    topic: `created_${tables++}`,
  }))
  const rows = groups.flatMap(({ own, topic }) => own.map((sample) => ({ sample, topic })))
  const column = 'sampled'
  const errors = await store(
    to,
    rows.map(({ sample, topic }, offset) => ({ topic, offset, value: toRecordValue(sample, offset, column) })),
  )
  for (const [id, { sample, topic }] of rows.entries()) {
    const { cell } = sample
    if (errors.has(id)) {
      outcomes.refuse(sample, stage, { error: errors.get(id), column })
      continue
    }
    const original = await readColumn(from, `matrix WHERE id = ${cell.id}`, cell)
    const copy = await readColumn(to, `${topic} WHERE id = ${id}`, { column, type: `${cell.type} ` })
    const [actual, expected] = [copy.get(id), original.get(cell.id)].map((text) => text && normalize(text, cell.type))
    outcomes.compare(sample, stage, { actual, expected })
  }
}

/** Removes the differences between the formats of the databases. */
function normalize(text: string, type: string): unknown {
  if (/^(real|float)/.test(type)) return Math.fround(Number(text))
  if (type.startsWith('double')) return Number(text)
  if (/^(varchar|text)/.test(type)) return text
  const short = text.replace('+00', '').replace(/\.\d+/, (fraction) => fraction.replace(/\.?0*$/, ''))
  return type.includes('zerofill') ? short.replace(/^0+(?=\d)/, '') : short
}

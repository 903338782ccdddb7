import { mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { WorkerKind } from './connect-worker.ts'
import type { ChangeRecord, Recording } from './reader.ts'

/** JSON functions that TypeScript's library does not declare yet. */
const lossless = JSON as unknown as {
  parse(text: string, revive: (name: string, value: unknown, context: { readonly source?: string }) => unknown): unknown
  rawJSON(text: string): unknown
}

/** Writes recordings to a directory, a file for each connector, with a record on each line. */
export function saveRecordings(
  directory: string,
  database: string,
  kind: WorkerKind,
  recordings: readonly Recording[],
): void {
  mkdirSync(directory, { recursive: true })
  for (const recording of recordings) {
    const file = fileOf(directory, database, kind, recording.capture)
    // Write and rename, so that readers never see a partial file.
    writeFileSync(`${file}.new`, textOf(recording))
    renameSync(`${file}.new`, file)
  }
}

/** Loads a recording written by `saveRecordings`. */
export function loadRecording(directory: string, database: string, kind: WorkerKind, capture: string): Recording {
  const text = readFileSync(fileOf(directory, database, kind, capture), 'utf8')
  const { records, offsets, ...rest } = parseJson(text) as Recording
  const withText = (record: ChangeRecord): ChangeRecord => ({
    ...record,
    key: jsonOf(record.key),
    value: jsonOf(record.value),
  })
  return { ...rest, capture, records: records.map(withText), offsets: offsets.map(withText) }
}

function fileOf(directory: string, database: string, kind: WorkerKind, capture: string): string {
  const name = capture === database ? database : `${database}-${capture}`
  return join(directory, `${name}${kind === 'debezium' ? '' : '.millrace'}.json`)
}

function textOf({ settings, records, offsets, failure }: Recording): string {
  const fields = [
    `"settings": ${JSON.stringify(settings)}`,
    `"failure": ${JSON.stringify(failure)}`,
    `"records": [\n${records.map(lineOf).join(',\n')}\n]`,
    `"offsets": [\n${offsets.map(lineOf).join(',\n')}\n]`,
  ]
  return `{\n${fields.join(',\n')}\n}\n`
}

/** Formats a record as a JSON line. Key and value are inserted verbatim, so that numbers keep all their digits. */
function lineOf({ topic, partition, offset, timestamp, headers, key, value }: ChangeRecord): string {
  const metadata = JSON.stringify({ topic, partition, offset, timestamp, headers }).slice(0, -1)
  return `${metadata},"key":${key ?? 'null'},"value":${value ?? 'null'}}`
}

/** Parses JSON, turning large integers into `bigint`. */
export function parseJson(text: string): unknown {
  return lossless.parse(text, (_name, value, { source = '' }) =>
    typeof value === 'number' && !Number.isSafeInteger(value) && /^-?\d+$/.test(source) ? BigInt(source) : value,
  )
}

function jsonOf(value: unknown): string | null {
  if (value === null) return null
  return JSON.stringify(value, (_name, inner: unknown) => {
    if (typeof inner === 'bigint') return lossless.rawJSON(String(inner))
    // Write large floats with an exponent, so that they are not read back as `bigint`.
    const isLargeFloat = Number.isInteger(inner) && !Number.isSafeInteger(inner)
    return isLargeFloat ? lossless.rawJSON((inner as number).toExponential()) : inner
  })
}

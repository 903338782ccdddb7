import { type Data, NOTHING, type SourceRecord } from '@millrace/connect'
import { restoreHeader, type StoredHeader } from '../stored-headers.ts'

/** The parts of a record that are stored in files. */
export type StoredRecord = Pick<SourceRecord, 'value' | 'key' | 'headers'>

type Part = () => Data | null
type Values = AsyncIterable<Part>

/** The keys and headers that belong to a value object, if the sink stored them. */
export interface SidecarValues {
  readonly keys: Values | null
  readonly headers: Values | null
}

/** Reassembles records from a value object and its key and header objects. */
export async function* readRecords(
  values: Values,
  { keys, headers }: SidecarValues,
): AsyncGenerator<() => StoredRecord | null, void> {
  const ofKeys = keys?.[Symbol.asyncIterator]()
  const ofHeaders = headers?.[Symbol.asyncIterator]()
  try {
    for await (const value of values) {
      const key = await readNext(ofKeys, 'keys')
      const header = await readNext(ofHeaders, 'headers')
      yield () => {
        const data = value()
        if (data === null) return null
        return {
          value: data,
          ...(key !== null && { key: key() ?? NOTHING }),
          ...(header !== null && { headers: ((header()?.value ?? []) as readonly StoredHeader[]).map(restoreHeader) }),
        }
      }
    }
  } finally {
    await ofKeys?.return?.()
    await ofHeaders?.return?.()
  }
}

async function readNext(parts: AsyncIterator<Part> | undefined, what: string): Promise<Part | null> {
  if (parts === undefined) return null
  const { value, done } = await parts.next()
  // The counts can differ briefly, because after a crash the sink replaces these objects one at a time.
  if (done === true) throw new Error(`the object with its ${what} has fewer records`)
  return value
}

/** Unwraps the keys or headers of a Parquet file, which stores each in a single-field struct. */
export async function* unwrapAll(values: Values): Values {
  for await (const value of values) yield () => unwrap(value())
}

function unwrap(data: Data | null): Data {
  const { schema, value } = data ?? NOTHING
  const [field] = schema?.fields ?? []
  if (field === undefined || !/^Record(Key|Headers)$/.test(schema?.name ?? '')) return { schema, value }
  return { schema: field.schema, value: (value as Readonly<Record<string, unknown>>)[field.name] }
}

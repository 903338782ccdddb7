import { type Data, NOTHING, type SourceRecord } from '@millrace/connect'
import { restoreHeader, type StoredHeader } from '../stored-headers.ts'

/** What the files have of a record. */
export type StoredRecord = Pick<SourceRecord, 'value' | 'key' | 'headers'>

type Part = () => Data | null
type Values = AsyncIterable<Part>

/** The keys and headers of the same records, where the sink has stored them. */
export interface SidecarValues {
  readonly keys: Values | null
  readonly headers: Values | null
}

/** The records of an object of the sink, from the object itself and those beside it. */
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
  // The sink replaces objects after a crash, one after the other.
  if (done === true) throw new Error(`the object with its ${what} has fewer records`)
  return value
}

/** The keys or headers of a Parquet file, which has each in a struct with a single field. */
export async function* unwrapAll(values: Values): Values {
  for await (const value of values) yield () => unwrap(value())
}

function unwrap(data: Data | null): Data {
  const { schema, value } = data ?? NOTHING
  const [field] = schema?.fields ?? []
  if (field === undefined || !/^Record(Key|Headers)$/.test(schema?.name ?? '')) return { schema, value }
  return { schema: field.schema, value: (value as Readonly<Record<string, unknown>>)[field.name] }
}

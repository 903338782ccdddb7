import { JSON_CONFIG, JsonConverter } from '../converters/json-converter.ts'
import { type Data, NOTHING, type SourceRecord } from '../record.ts'
import { validConfig } from '../settings/config-values.ts'
import type { TableComparisonDeps } from '../verify/table-comparison.ts'
import type { StoredRecord, TopicReader } from '../verify/topics.ts'

/** Lets a comparison read a list of records as it would read their topics, with `JsonConverter`. */
export function memoryTopics(records: readonly SourceRecord[]): Pick<TableComparisonDeps, 'conversion' | 'openTopics'> {
  const json = new JsonConverter(validConfig(JSON_CONFIG, {}))
  const encode = (topic: string, data: Data): Buffer | null => {
    const text = json.encode(topic, data)
    return text === null ? null : Buffer.from(text as string)
  }
  const openTopics = (_: unknown, named: ReadonlyMap<string, unknown>): TopicReader => {
    let next = 0
    return {
      shortened: new Set(),
      recordPosition: ({ offset, timestamp }) => ({ stream: 0, offset, timestamp }),
      async *read() {
        const stored: StoredRecord[] = []
        for (; next < records.length; next++) {
          const { topic, key = NOTHING, value } = records[next] as SourceRecord
          const place = { topic, partition: 0, offset: next, timestamp: 0, headers: [] }
          if (named.has(topic)) stored.push({ ...place, key: encode(topic, key), value: encode(topic, value) })
        }
        yield stored
      },
    }
  }
  return { conversion: { transforms: [], converters: { key: json, value: json } }, openTopics }
}

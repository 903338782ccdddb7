// Handles changes of a table's reader schema. The state holds decoded values, so fields that the old schema skipped
// must be read from the topic again.
import { isDeepStrictEqual } from 'node:util'
import type { Client } from '@millrace/client'
import type { SourceNode } from '../../graph/node.ts'
import { type SubTopology, tableSource } from '../../graph/topology.ts'
import { orNothing } from '../../steps/tables.ts'
import { preparation, readRow } from '../../task/source.ts'
import type { Store } from '../../task/store.ts'
import { eachPartition, type InputPosition } from '../input/input.ts'
import { checkReached } from '../state/restore.ts'

/** The ID of the reader schema for each table's source topic. */
export type TableSchemas = Readonly<Record<string, string | undefined>>

export function tableSchemas({ sources }: SubTopology): TableSchemas {
  const tables = sources.filter((source) => schemaIds(source).length > 0)
  return Object.fromEntries(
    Array.from(
      Map.groupBy(tables, ({ topic }) => topic),
      ([topic, own]) => [topic, own.flatMap(schemaIds).join()],
    ),
  )
}

/** A global table is rebuilt, so it can follow a new key schema too. For other tables, see `schema-check.ts`. */
function schemaIds({ role, key, value }: SourceNode): string[] {
  const formats = role === 'global' ? [value, key] : role === 'table' ? [value] : []
  return formats.flatMap(({ readerSchema }) => readerSchema?.id ?? [])
}

export interface RereadDeps {
  readonly client: Client
  readonly subTopology: SubTopology
  readonly progress: { readonly offsets: readonly InputPosition[]; readonly schemas?: TableSchemas }
  readonly ending: AbortSignal
}

/**
 * Rereads a table's topic after the reader schema has changed, and replaces the stored values with newly decoded ones.
 * Rows whose records are no longer in the topic stay as they are. Nothing is emitted downstream. Yields after each
 * batch, so that the task can commit.
 */
export async function* rereadTables(
  { client, subTopology, progress, ending: signal }: RereadDeps,
  storeOf: (name: string) => Store<unknown, unknown>,
): AsyncGenerator<void> {
  const schemas = tableSchemas(subTopology)
  const ends = progress.offsets.flatMap(eachPartition)
  const tables = subTopology.stores.flatMap(({ name }) => {
    const source = tableSource(subTopology, name)
    return ends.flatMap((end) => (end.topic === source?.topic && end.offset > 0 ? { name, source, end } : []))
  })
  for (const { name, source, end } of tables) {
    const { topic, partition, offset } = end
    if (schemas[topic] === progress.schemas?.[topic]) continue
    const [store, prepare] = [storeOf(name), preparation([source])]
    const consumer = client.consumer({ assign: [{ topic, partition }], until: 'end', signal })
    let isComplete = false
    for await (const records of consumer.batches()) {
      for (const record of records.filter(
        (candidate) => candidate.offset < offset && candidate.key !== null && candidate.value !== null,
      )) {
        await prepare?.(record)
        const row = orNothing(() => readRow(source, record, 0)).value
        if (row === null) continue
        // Replace the stored value only if it came from this record, judging by the timestamp. If several records of a
        // key share that timestamp, the last record wins, as it did when they were first processed.
        const { value, timestamp } = store.entry(row.key)
        if (value !== undefined && timestamp === row.timestamp && !isDeepStrictEqual(value, row.value))
          store.set(row.key, row.value, timestamp, row.headers)
      }
      yield
      isComplete = (records.at(-1)?.offset ?? -1) + 1 >= offset
      if (isComplete) break
    }
    if (!isComplete) checkReached(consumer, topic, offset)
  }
}

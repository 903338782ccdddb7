import type { Client } from '@millrace/client'
import { tableSource } from '../../graph/topology.ts'
import { orNothing } from '../../steps/tables.ts'
import { isJson } from '../../task/as-read.ts'
import type { InputPosition } from './input.ts'
import type { TaskScope } from './logs.ts'

export interface SampleKeysDeps extends TaskScope {
  readonly client: Client
  readonly progress: { readonly offsets: readonly InputPosition[] }
  readonly ending: AbortSignal
}

/**
 * Reads the first key from the topic of each table that has JSON keys. Keys are stored with their fields sorted, so
 * scans need this sample to restore the original field order.
 */
export async function readSampleKeys(deps: SampleKeysDeps): Promise<ReadonlyMap<string, unknown>> {
  const { client, topology, subTopology, partition, progress, ending: signal } = deps
  const samples = new Map<string, unknown>()
  if (topology.hasSortedKeys !== true || subTopology.stores.every(({ owner }) => owner === undefined)) return samples
  for (const { name } of subTopology.stores) {
    const source = tableSource(subTopology, name)
    if (source === undefined || !isJson(source.key)) continue
    const { topic } = source
    if (!progress.offsets.some((position) => position.topic === topic && position.offset > 0)) continue
    for await (const { key } of client.consumer({ assign: [{ topic, partition }], until: 'end', signal })) {
      const sample = key && orNothing(() => source.key.decode(key, { topic, part: 'key' })).value
      if (sample === null) continue
      samples.set(name, sample)
      break
    }
  }
  return samples
}

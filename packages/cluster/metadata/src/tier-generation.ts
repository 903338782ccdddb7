import type { ClusterImage, ConfigResource } from './image.ts'
import type { MetadataRecord } from './records.ts'
import { configRecord } from './snapshot.ts'

/** Stored as a setting, which nodes of all releases keep. No client can read or change it, because the name is not the ID of a broker. */
const RESOURCE = { kind: 'broker', name: 'tier-generation' } as const

/**
 * A counter that brokers raise after they have changed the bucket, and then copy to it. Metadata with a lower generation than its bucket
 * has lost changes. Unlike the index of the log, it does not catch up while such a cluster runs.
 */
export function tierGeneration(image: Pick<ClusterImage, 'configs'>): number {
  return Number(image.configs(RESOURCE).get('generation') ?? 0)
}

/** Accepts only the successor of the current generation, so a repeated request has no effect. */
export function generationRecords(image: ClusterImage, generation: number): MetadataRecord[] {
  return generation === tierGeneration(image) + 1 ? [configRecord(RESOURCE, 'generation', String(generation))] : []
}

/** Whether this resource stores the generation, which changes often and affects no setting. */
export function isGenerationResource({ kind, name }: ConfigResource): boolean {
  return kind === RESOURCE.kind && name === RESOURCE.name
}

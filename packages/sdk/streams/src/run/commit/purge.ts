import type { Client } from '@millrace/client'
import type { SubTopology } from '../../graph/topology.ts'
import type { InputPosition } from '../input/input.ts'
import type { RunSettings } from '../options.ts'
import type { World } from '../world.ts'

export interface PurgeDeps {
  readonly world: Pick<World, 'now'>
  readonly client: Client
  readonly subTopology: SubTopology
  readonly settings: Pick<RunSettings, 'log'>
}

const PURGE_MS = 20_000

/**
 * Deletes the records before the committed offsets from a task's repartition topics. These topics have unlimited
 * retention, and no other consumer needs their records.
 */
export class Purge {
  private readonly deps: PurgeDeps
  /** The first commit triggers a purge, because a worker that restarts often would otherwise never purge. */
  private purgedAt = -Infinity

  constructor(deps: PurgeDeps) {
    this.deps = deps
  }

  after(committed: readonly InputPosition[]): void {
    const { world, client, subTopology, settings } = this.deps
    if (world.now() - this.purgedAt < PURGE_MS) return
    this.purgedAt = world.now()
    const topics = new Set(subTopology.sources.flatMap(({ role, topic }) => (role === 'repartition' ? [topic] : [])))
    const deletions = committed
      .filter(({ topic }) => topics.has(topic))
      .map(({ topic, partition, offset }) => ({ topic, partition, before: offset }))
    if (deletions.length > 0)
      client.admin
        .deleteRecordsOf(deletions)
        .catch((error: unknown) => settings.log.warn({ error }, 'cannot purge processed records'))
  }
}

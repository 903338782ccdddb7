import type { Database } from './dialect.ts'
import type { Model } from './model.ts'

interface Traits {
  readonly hasBulk: boolean
  readonly hasTruncateEvents: boolean
}

/** Draws the settings that all CDC sources have. */
export function drawSettings(model: Model, database: Database, traits: Traits): Record<string, string> {
  const mode = model.pick(['initial', 'initial', 'initial', 'when_needed', 'when_needed', 'always', 'no_data'])
  return {
    // A user who asks for no rows gets none of a table that is published late, which leaves nothing to compare.
    'snapshot.mode': mode === 'no_data' && database.needsRestartForNewTables ? 'initial' : mode,
    'skipped.operations': traits.hasTruncateEvents ? 'none' : 't',
    'tombstones.on.delete': String(model.oneIn(2)),
    'incremental.snapshot.chunk.size': traits.hasBulk ? '256' : model.pick(['4', '1024']),
  }
}

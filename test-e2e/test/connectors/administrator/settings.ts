import type { Database } from './dialect.ts'
import { type Model, SIGNALS } from './model.ts'

/** Draws the settings that all CDC sources have. Most seeds keep the default `snapshot.mode`. */
export function drawSettings(model: Model, database: Database, hasBulk: boolean): Record<string, string> {
  if (model.hasDefaults) return {}
  // A user who asks for no rows gets none of a table that is published late, which leaves nothing to compare.
  const noData = database.needsRestartForNewTables ? null : 'no_data'
  const mode = model.pick([null, null, null, null, 'initial', 'always', noData])
  return {
    ...(mode !== null && { 'snapshot.mode': mode }),
    'decimal.handling.mode': 'string',
    'signal.data.collection': `${database.schema}.${SIGNALS}`,
    'tombstones.on.delete': String(model.oneIn(2)),
    'incremental.snapshot.chunk.size': hasBulk ? '256' : model.pick(['4', '1024']),
  }
}

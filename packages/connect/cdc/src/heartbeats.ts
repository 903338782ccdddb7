import { isRetriable } from '@millrace/base'
import type { SourceContext, SourcePosition, SourceRecord } from '@millrace/connect'
import type { EventConfig } from './config.ts'
import { hasElapsed } from './pauses.ts'
import { HEARTBEAT_KEY, HEARTBEAT_VALUE } from './schemas.ts'

/** Creates heartbeat records. While no rows change, they advance the offset and show that the connector is alive. */
export class Heartbeats {
  private readonly topic: string
  private readonly serverName: string
  private readonly intervalMs: number
  private lastMs = Date.now()

  constructor(config: EventConfig) {
    this.serverName = config['topic.prefix']
    this.intervalMs = config['heartbeat.interval.ms']
    this.topic =
      config['topic.heartbeat.name'] ??
      [config['topic.heartbeat.prefix'], this.serverName].join(config['topic.delimiter'])
  }

  /** Returns a heartbeat record if the heartbeat interval has elapsed. */
  next({ sourcePartition, sourceOffset }: SourcePosition): readonly SourceRecord[] {
    const now = Date.now()
    if (this.intervalMs === 0 || !hasElapsed(this.lastMs + this.intervalMs, this.intervalMs)) return []
    this.lastMs = now
    const key = { schema: HEARTBEAT_KEY, value: { serverName: this.serverName } }
    const value = { schema: HEARTBEAT_VALUE, value: { ts_ms: now } }
    return [{ topic: this.topic, key, value, sourcePartition, sourceOffset }]
  }
}

/** Runs `heartbeat.action.query`. Rejects only with `retriable` errors, which close the connection. */
export async function runHeartbeatQuery(
  { config, log }: Pick<SourceContext<EventConfig>, 'config' | 'log'>,
  run: (query: string) => Promise<unknown>,
): Promise<void> {
  const query = config['heartbeat.action.query']
  if (query === null) return
  try {
    await run(query)
  } catch (error) {
    if (isRetriable(error)) throw error
    log.warn({ error }, 'heartbeat.action.query failed')
  }
}

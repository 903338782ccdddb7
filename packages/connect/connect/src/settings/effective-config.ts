import type { Properties } from '../connector.ts'
import { ConfigProviders } from './config-providers.ts'
import { withWorkerGuards } from './guards.ts'
import type { Secrets } from './secrets.ts'
import type { WorkerConfig } from './worker-config.ts'

/**
 * Returns the settings with which a connector runs on this worker: its stored settings with their references resolved,
 * and the worker's guards unless it chooses its own.
 */
export type EffectiveConfig = (stored: Properties) => Promise<Properties>

export function createEffectiveConfig(config: WorkerConfig, secrets: Secrets): EffectiveConfig {
  const providers = new ConfigProviders(config.properties, secrets)
  return (stored) => providers.resolve(withWorkerGuards(stored, config.properties))
}

import type { Properties } from '../connector.ts'
import { ConfigProviders } from './config-providers.ts'
import type { Secrets } from './secrets.ts'
import type { WorkerConfig } from './worker-config.ts'

/** Returns the settings with which a connector runs: its stored settings, with their references resolved. */
export type EffectiveConfig = (stored: Properties) => Promise<Properties>

export function createEffectiveConfig(config: WorkerConfig, secrets: Secrets): EffectiveConfig {
  const providers = new ConfigProviders(config.properties, secrets)
  return (stored) => providers.resolve(stored)
}

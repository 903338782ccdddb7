import type { ConfigKeys } from '../config.ts'
import type { Properties } from '../connector.ts'
import { hasSecretName, HIDDEN, isReference, restoreSecrets, withoutPasswords } from '../settings/redaction.ts'
import type { RestWorker } from './rest-worker.ts'
import { pluginKeys } from './plugin-keys.ts'
import { RestError } from './rest-error.ts'

/**
 * Redacts the secrets in a connector or task configuration for a response. References to secrets are kept, because they
 * reveal nothing.
 */
export async function redactConfig({ plugins }: Pick<RestWorker, 'plugins'>, config: Properties): Promise<Properties> {
  const connector = await plugins.find(config['connector.class'] ?? '')
  return redactProperties(config, { ...connector?.config, ...pluginKeys(config) })
}

/** Redacts the secrets in a configuration without looking up its connector. */
export function redactProperties(config: Properties, keys: ConfigKeys = {}): Properties {
  return Object.fromEntries(Object.entries(config).map(([key, value]) => [key, redactValue(key, value, keys)]))
}

export function redactValue(key: string, value: string, keys: ConfigKeys): string {
  if (keys[key]?.type !== 'PASSWORD' && !hasSecretName(key)) return withoutPasswords(value)
  return value === '' || isReference(value) ? value : HIDDEN
}

/** Restores the stored secrets in a redacted configuration that a client has edited and sent back. */
export function withSecrets({ configs }: Pick<RestWorker, 'configs'>, name: string, given: Properties) {
  const stored = configs.get(name)?.config ?? {}
  const entries = Object.entries(given).map(([key, value]) => {
    const own = restoreSecrets(value, stored[key])
    if (own === null)
      throw new RestError(
        400,
        `${key} contains ${HIDDEN}, the placeholder for a secret that was redacted in a response, but the connector ${name} has no such secret. Provide the secret itself.`,
      )
    return [key, own] as const
  })
  return Object.fromEntries(entries) as Properties
}

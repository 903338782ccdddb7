import { existsSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { join, normalize, resolve, sep } from 'node:path'
import { decodeText, MillraceError, nearestName, parseProperties } from '@millrace/base'
import type { Properties } from '../connector.ts'
import { type Secrets, SECRETS } from './secrets.ts'

/** Reads a secret: `path` and `key` are the parts of `${provider:path:key}`. */
type Provider = (path: string, key: string) => Promise<string | undefined>

const PREFIX = 'org.apache.kafka.common.config.provider.'

/**
 * Resolves references such as `${file:/etc/secrets.properties:password}` in connector configurations. The internal
 * topics and the REST API see only the references, so that the secrets never leave the workers' machines.
 */
export class ConfigProviders {
  private readonly providers: ReadonlyMap<string, Provider>
  private readonly secrets: Secrets

  /**
   * `settings` are the worker's settings, such as `config.providers=file` and `config.providers.file.class=…`. Each
   * resolved value is added to `secrets`, so that it is redacted in errors and logs.
   */
  constructor(settings: Properties, secrets: Secrets = SECRETS) {
    this.secrets = secrets
    const names = (settings['config.providers'] ?? '').split(',').map((name) => name.trim())
    this.providers = new Map(names.filter((name) => name !== '').map((name) => [name, createProvider(name, settings)]))
  }

  async resolve(properties: Properties): Promise<Properties> {
    if (this.providers.size === 0) return properties
    const entries = Object.entries(properties).map(async ([key, text]) => [key, await this.replace(text)] as const)
    return Object.fromEntries(await Promise.all(entries))
  }

  private async replace(text: string): Promise<string> {
    const parts: Promise<string>[] = []
    let end = 0
    for (let start = text.indexOf('${'); start >= 0; start = text.indexOf('${', end)) {
      const close = text.indexOf('}', start)
      if (close < 0) break
      parts.push(Promise.resolve(text.slice(end, start)), this.resolveReference(text.slice(start, close + 1)))
      end = close + 1
    }
    return [...(await Promise.all(parts)), text.slice(end)].join('')
  }

  private async resolveReference(reference: string): Promise<string> {
    const [name = '', ...parts] = reference.slice('${'.length, -1).split(':')
    const provider = parts.length === 0 ? undefined : this.providers.get(name)
    // As in Kafka, leave the text unchanged if it names no known provider.
    if (provider === undefined) return reference
    // The format is `provider:[path:]key`, and the key may contain colons.
    const path = parts.length > 1 ? (parts.shift() ?? '') : ''
    const key = parts.join(':')
    const value = await provider(path, key)
    if (value !== undefined) {
      this.secrets.add(value)
      return value
    }
    throw new MillraceError('CONFIG_INVALID', `${reference} was not found`, {
      fix: `Check that ${path === '' ? 'the variable' : path} has the key "${key}" on this worker.`,
    })
  }
}

/**
 * Resolves references such as `${env:REGISTRY_LOGIN}` in a worker's settings. Throws `MillraceError` CONFIG_INVALID if
 * a value is missing.
 */
export function resolveReferences(settings: Properties): Promise<Properties> {
  return new ConfigProviders(settings).resolve(settings)
}

function createProvider(name: string, settings: Properties): Provider {
  const className = settings[`config.providers.${name}.class`] ?? ''
  const parameter = (key: string): string | undefined => settings[`config.providers.${name}.param.${key}`]
  const paths = (parameter('allowed.paths') ?? '').split(',').map((path) => path.trim())
  const allowed = paths.filter((path) => path !== '')
  checkParameters(name, settings, className.endsWith('EnvVarConfigProvider') ? 'allowlist.pattern' : 'allowed.paths')
  switch (className.replace(PREFIX, '')) {
    case 'FileConfigProvider':
      return async (path, key) =>
        (await readSecrets(requireAllowedPath(path, allowed), parseProperties)).findLast((entry) => entry.key === key)
          ?.value
    case 'DirectoryConfigProvider':
      return async (path, key) => {
        const file = requireAllowedPath(join(path, key), allowed)
        return existsSync(file) ? readSecrets(file, decodeText) : undefined
      }
    case 'EnvVarConfigProvider': {
      const pattern = new RegExp(`^(?:${parameter('allowlist.pattern') ?? '.*'})$`)
      return async (_path, key) => (pattern.test(key) ? process.env[key] : undefined)
    }
    default:
      throw new MillraceError('CONFIG_INVALID', `config.providers.${name}.class: "${className}" is unknown`, {
        fix: `Use ${PREFIX}FileConfigProvider, ${PREFIX}DirectoryConfigProvider or ${PREFIX}EnvVarConfigProvider.`,
      })
  }
}

/**
 * The parameters that restrict what a provider may read. As in Kafka, all other parameters are ignored, such as those
 * of older versions.
 */
const RESTRICTIVE = ['allowed.paths', 'allowlist.pattern']

/**
 * Rejects an access restriction, such as `allowed.paths`, that is misspelled or belongs to another kind of provider.
 * Ignoring the restriction would let the worker read more than intended.
 */
function checkParameters(name: string, settings: Properties, own: string): void {
  const prefix = `config.providers.${name}.param.`
  for (const key of Object.keys(settings).filter((setting) => setting.startsWith(prefix))) {
    const given = key.slice(prefix.length)
    if (given === own || nearestName(given, RESTRICTIVE) === null) continue
    throw new MillraceError('CONFIG_INVALID', `${key} has no effect, and the provider would read everything.`, {
      fix: `Write ${prefix}${own}, or remove it.`,
    })
  }
}

async function readSecrets<T>(path: string, parse: (bytes: Uint8Array) => T): Promise<T> {
  try {
    return parse(await readFile(path))
  } catch (error) {
    throw new MillraceError('CONFIG_INVALID', `The secrets in ${path} cannot be read: ${(error as Error).message}`, {
      cause: error,
      fix: 'Each worker needs the file in UTF-8, and permission to read it.',
    })
  }
}

function requireAllowedPath(path: string, allowed: readonly string[]): string {
  const file = normalize(resolve(path))
  if (allowed.length === 0 || allowed.some((root) => file === resolve(root) || file.startsWith(resolve(root) + sep)))
    return file
  throw new MillraceError('CONFIG_INVALID', `${path} is not in the allowed.paths of its config provider`)
}

import { isDeepStrictEqual } from 'node:util'
import { MillraceError } from '@millrace/base'
import { isPublicSetting, isSecretSetting } from '../../secret-settings.ts'
import type { ConnectorSpec, Secret } from '../file/cluster-file.ts'
import { hasPrefix } from '../file/names.ts'
import { HIDDEN, type Operation, type Planning, type Resource } from '../resource.ts'
import type { Target } from '../target.ts'
import type { FieldChange } from '../types.ts'
import { sortByName } from './configs.ts'

type Config<Value = string> = ReadonlyMap<string, Value>
type State = ReadonlyMap<string, Config>

export const connectors: Resource<State> = {
  kind: 'connectors',

  read: readConnectors,

  plan(existing, planning) {
    const { declared, deleted } = planning.file.connectors
    for (const [name, spec] of declared) planConnector(name, spec, existing.get(name), planning)
    for (const [name, { at }] of deleted)
      if (existing.has(name))
        planning.add({ name, at, action: 'delete', phase: 'delete connectors', operation: DELETE, item: name })
    for (const name of existing.keys()) planning.found(name)
  },

  async export(target, { prefixes, secret, warn }) {
    const exported = new Map<string, object>()
    for (const [name, config] of await readConnectors(target)) {
      if (!hasPrefix(prefixes, name)) continue
      // Kafka Connect returns passwords unmasked, so fetch the plugin's config definitions to learn which settings must
      // be hidden.
      const definitions = (await target.connect({
        path: `${pluginPath(config.get('connector.class'))}/config`,
      })) as readonly { name: string; type: string }[]
      const passwords = new Set(
        definitions.filter(({ type }) => type === 'PASSWORD').map((definition) => definition.name),
      )
      const isHidden = (key: string, value: string): boolean =>
        value.includes(HIDDEN) || isSecretSetting(passwords.has(key) ? 'password' : key, value)
      const settings = sortByName(config).filter(([key]) => key !== 'name')
      exported.set(name, {
        config: Object.fromEntries(
          settings.map(([key, value]) => [key, isHidden(key, value) ? secret(name, key) : value]),
        ),
      })
    }
    if (exported.size > 0)
      warn('Check the connectors before you commit the file: a secret in an unusual setting is not recognized.')
    return Object.fromEntries(exported)
  },
}

async function readConnectors({ connect }: Target): Promise<State> {
  const all = (await connect({ path: '/connectors?expand=info' })) as Record<
    string,
    { info: { config: Record<string, string | null> } }
  >
  const isSet = (entry: [string, string | null]): entry is [string, string] => entry[1] !== null
  return new Map(
    sortByName(Object.entries(all)).map(([name, { info }]) => [
      name,
      new Map(Object.entries(info.config).filter(isSet)),
    ]),
  )
}

function isSecret(value: string | Secret | null): value is Secret {
  return typeof value === 'object' && value !== null
}

/**
 * Compares a connector's stored setting with the value in the file. The result can be `unknown`, because Millrace's
 * workers redact passwords. If a password is part of a URL, the rest of the URL is still compared.
 */
function compare(stored: string | undefined, value: string | Secret | null): 'same' | 'different' | 'unknown' {
  if (stored === undefined || value === null) return (stored ?? null) === value ? 'same' : 'different'
  const wanted = isSecret(value) ? value.read() : value
  if (wanted === null) return 'unknown'
  if (wanted === stored) return 'same'
  // Workers never hide a config provider reference, so a hidden value cannot be equal to such a reference.
  const isReference = stored === HIDDEN ? /^\$\{[^}]*\}$/.test(wanted) : !isSecret(value)
  return hiddenPattern(stored).test(wanted) && !isReference ? 'unknown' : 'different'
}

/**
 * Returns a pattern that matches every value that a worker would display as `shown` after redaction. A redacted URL
 * parameter matches only a single parameter value.
 */
function hiddenPattern(shown: string): RegExp {
  const parts = shown.split(HIDDEN).map((part) => part.replaceAll(/[\\^$.*+?()[\]{}|]/g, '\\$&'))
  const pattern = parts.reduce((before, part) => `${before}${before.endsWith('=') ? '[^&;,\\s]+' : '[^]*'}${part}`)
  return new RegExp(`^${pattern}$`)
}

function planConnector(
  name: string,
  { at, config }: ConnectorSpec,
  stored: Config | undefined,
  planning: Planning,
): void {
  planning.foundFields(name, { existing: [...(stored?.keys() ?? [])].filter((key) => key !== 'name'), listed: config })
  const changed = Array.from(config, ([key, { value }]) => ({
    key,
    value,
    result: compare(stored?.get(key), value),
  })).filter(({ result }) => result !== 'same')
  if (stored !== undefined && changed.length === 0) return
  // A value that the worker hides cannot be compared. If the file gives it as a literal rather than a secret reference,
  // rewrite it on every apply. A user who edits a literal would not expect to need --update-secrets.
  const hidden = changed.filter(({ value, result }) => result === 'unknown' && !isSecret(value))
  for (const { key } of hidden)
    planning.warn(`The worker hides ${key} of connector ${name}, so it cannot be compared. Each apply writes it.`)
  const mustWrite = planning.updateSecrets || (planning.rewriteHidden && hidden.length > 0)
  if (stored !== undefined && !mustWrite && changed.every(({ result }) => result === 'unknown')) {
    if (hidden.length === 0)
      planning.warn(`The secrets of connector ${name} cannot be compared. To rewrite them, use --update-secrets.`)
    return
  }
  const merged = new Map<string, string | Secret>(stored)
  for (const { key, value } of changed)
    if (value === null) merged.delete(key)
    else merged.set(key, value)
  if (!merged.has('connector.class'))
    return planning.problems.add(at, `Connector ${name} needs the setting connector.class.`)
  planning.add({
    name,
    at,
    action: stored === undefined ? 'create' : 'update',
    phase: 'configure connectors',
    fields: changed.map(({ key, value }) => toField(key, stored?.get(key) ?? null, value)),
    operation: CONFIGURE,
    item: { name, config: merged, stored },
    secrets: Array.from(config.values(), ({ value }) => value).filter(isSecret),
    storedSecrets: [...(stored ?? [])].filter(([key, value]) => isSecretSetting(key, value)).map(([, value]) => value),
    settings: config,
  })
}

function toField(name: string, from: string | null, to: string | Secret | null): FieldChange {
  const isPublic = from === null || (!isSecret(to) && isPublicSetting(name) && !isSecretSetting(name, from))
  return { name, from: isPublic ? from : HIDDEN, to: isSecret(to) ? HIDDEN : to }
}

interface Connector {
  readonly name: string
  readonly config: Config<string | Secret>
  readonly stored: Config | undefined
}

function toBody({ name, config }: Connector): Record<string, string> {
  return {
    ...Object.fromEntries(Array.from(config, ([key, value]) => [key, isSecret(value) ? (value.read() ?? '') : value])),
    name,
  }
}

function pluginPath(connectorClass = ''): string {
  return `/connector-plugins/${encodeURIComponent(connectorClass)}`
}

const CONFIGURE: Operation<Connector> = {
  batchSize: 1,
  async check({ connect }, items) {
    for (const body of items.map(toBody)) {
      const path = `${pluginPath(body['connector.class'])}/config/validate`
      const { configs } = (await connect({ method: 'PUT', path, body })) as {
        configs: readonly { value: { name: string; errors: string[] } | null }[]
      }
      const errors = configs.flatMap(({ value }) => value?.errors.map((error) => `${value.name}: ${error}`) ?? [])
      if (errors.length > 0) throw new MillraceError('CONFIG_INVALID', errors.join(' '))
    }
  },
  async run(target, items) {
    for (const item of items) {
      // Check that the connector is unchanged since planning, because the request replaces its whole configuration.
      if (!isDeepStrictEqual((await readConnectors(target)).get(item.name), item.stored))
        throw new MillraceError('REQUEST_REFUSED', 'the connector was changed after the plan was made')
      await target.connect({
        method: 'PUT',
        path: `/connectors/${encodeURIComponent(item.name)}/config`,
        body: toBody(item),
      })
    }
  },
}

const DELETE: Operation<string> = {
  batchSize: 1,
  async run({ connect }, names) {
    for (const name of names) await connect({ method: 'DELETE', path: `/connectors/${encodeURIComponent(name)}` })
  },
}

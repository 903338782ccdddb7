import { environmentSettings, parseProperties, type Property, readSettings } from '@millrace/server'
import { isMeantForSecurity } from '@millrace/settings'
import { invalidSettings } from '../node-settings.ts'
import { type NodePorts, properties } from './cluster.ts'

/** The environment variables, such as `KAFKA_NUM_PARTITIONS`, that a development cluster applies or ignores. */
export interface DevVariables {
  readonly honoured: readonly Property[]
  /** The ignored variables, each with the reason. */
  readonly ignored: readonly string[]
}

const SECURITY = /^(?:security\.|authorizer\.|super\.users$|allow\.everyone\.|peer\.principals$)/
const IDENTITY = /^(?:process\.roles|(?:node|broker)\.id|controller\.quorum\.(?:voters|bootstrap\.servers))$/
const DIRECTORY_KEYS = /^(?:metadata\.)?log\.dirs?$/
const REPLICAS = /(?:replication\.factor|min\.isr|min\.insync\.replicas)$/

/**
 * Reads settings from the environment as `millrace server` does. Unusable variables are ignored, because they may be
 * meant for another program. Throws `MillraceError` CONFIG_INVALID only if the remaining variables conflict with other
 * settings.
 */
export function devVariables(
  variables: Readonly<Record<string, string | undefined>>,
  nodes: readonly NodePorts[],
): DevVariables {
  const { settings, ignored } = environmentSettings(variables)
  const own = parseProperties(properties(1, nodes, '/data'))
  const read = (given: readonly Property[]) => readSettings([...own, ...given], 'localhost')
  const { problems, withoutEffect } = read(
    settings.filter((setting) => unsupportedReason(setting, nodes.length) === null),
  )
  const reasonAgainst = (setting: Property): string | null =>
    unsupportedReason(setting, nodes.length) ??
    problems.find(({ origin }) => origin === setting.origin)?.message ??
    (withoutEffect.includes(setting.key) ? 'it has no effect in Millrace' : null)
  const honoured = settings.filter((setting) => reasonAgainst(setting) === null)
  const result = read(honoured)
  if (result.config === null) throw invalidSettings(result, 'the environment')
  const refused = settings.filter((setting) => !honoured.includes(setting))
  return {
    honoured,
    ignored: [...refused.map((setting) => `${setting.origin}: ${reasonAgainst(setting)}`), ...ignored],
  }
}

function unsupportedReason({ key, value }: Property, nodes: number): string | null {
  if (isMeantForSecurity(key) || SECURITY.test(key))
    return 'a development cluster has no TLS, authentication or ACLs; millrace server has them'
  if (key.includes('listener')) return 'the listeners are set by --host, --port and --advertise, and are PLAINTEXT'
  if (IDENTITY.test(key)) return 'the nodes are determined by --nodes'
  if (DIRECTORY_KEYS.test(key)) return '--data sets the data directory'
  return REPLICAS.test(key) && Number(value) > nodes ? `it needs --nodes ${value}` : null
}

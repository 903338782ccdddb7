// Extra broker config keys that DescribeConfigs reports. They are not declared in any of the settings tables.
import { VERSION } from '@millrace/base'
import type { ConfigKey } from '@millrace/settings'

/** A pseudo-setting that reports the broker's version, for which the protocol has no field. */
export const VERSION_KEY: ConfigKey = {
  name: 'millrace.version',
  type: 'string',
  default: VERSION,
  documentation: 'The version of Millrace that this broker runs. It cannot be set.',
  scope: 'broker',
  effect: 'none',
  dynamic: false,
  brokerKeys: [],
  problem: () => null,
}

/** A pseudo-setting that reports the id of the cluster that topics are mirrored from. */
export const SOURCE_KEY: ConfigKey = {
  ...VERSION_KEY,
  name: 'migration.source.cluster.id',
  documentation: 'The id of the cluster that migration.source.config names, once it has responded. It cannot be set.',
}

export const BALANCER_KEY: ConfigKey = {
  ...VERSION_KEY,
  name: 'auto.balance.status',
  documentation: 'What automatic balancing is doing, while it is enabled. It cannot be set.',
}

export const OWNER_KEY: ConfigKey = {
  ...VERSION_KEY,
  name: 'remote.log.owner.status',
  documentation: 'Whether the cluster owns the bucket of tiered storage. It cannot be set.',
}

export const BACKUP_KEY: ConfigKey = {
  ...VERSION_KEY,
  name: 'backup.status',
  documentation: 'The age of the newest restore point and the last failure, as JSON. It cannot be set.',
}

export function unknownKey(name: string): ConfigKey {
  return {
    name,
    type: 'password',
    default: null,
    documentation: 'This setting is unknown to this version.',
    scope: 'broker',
    effect: 'none',
    dynamic: true,
    brokerKeys: [],
    problem: () => null,
  }
}

export function loggerKey(name: string): ConfigKey {
  return { ...VERSION_KEY, name, documentation: 'The level of a logger, until the broker restarts.', dynamic: true }
}

// Below metadata level 9, tables and log start offsets were stored as settings of pseudo-brokers that clients cannot
// address. Such records remain in old logs, snapshots and restore points. Only this file knows their encoding.
import { type MetadataRecord, rowRecord } from './records.ts'
import type { TableName, TableRows } from './table-records.ts'

const BROKER_RESOURCE = 4
const LOG_START = 'log start '

/** How a row is stored as a setting. */
interface SettingForm<Row> {
  /** A row is stored under the name `prefix + key`, which has the form `RESOURCE:SETTING`. */
  readonly prefix: string
  parse(text: string): Row
}

function json<Row>(prefix: string): SettingForm<Row> {
  return { prefix, parse: (text) => JSON.parse(text) as Row }
}

function field<K extends string, V>(prefix: string, name: K, parse: (text: string) => V): SettingForm<Record<K, V>> {
  return { prefix, parse: (text) => ({ [name]: parse(text) }) as Record<K, V> }
}

/** The tables that were stored as settings. */
type OldTable = Exclude<
  TableName,
  'topicDeletion' | 'undeletedTopic' | 'recoverableTopic' | 'controllerTerm' | 'erasure' | 'erasureProgress'
>

const FORMS: { readonly [N in OldTable]: SettingForm<TableRows[N]> } = {
  backupDefault: field('founding:backups', 'coversAllTopics', (text) => text === 'true'),
  loginSecret: field('logins:login.secret', 'secret', String),
  removedUser: { prefix: 'removed users:', parse: () => ({}) },
  logDir: json('log-dirs/'),
  balancerStatus: json('balancer:status'),
  balancerRate: field('balancer:rate', 'bytesPerSecond', Number),
  balancerLostBroker: field('balancer:lost/', 'brokerId', Number),
  balancerMove: json('balancer:move/'),
  balancerAudit: json('balancer-notes:'),
  tierLocation: field('tier-locations:', 'location', String),
  tierGeneration: field('tier-generation:generation', 'generation', Number),
  tierHolds: {
    prefix: 'held objects:',
    parse: (text) => ({ holds: JSON.parse(text) as TableRows['tierHolds']['holds'] }),
  },
  restoreAttempt: field('restore:attempt', 'attempt', String),
  restoreSource: json('restore:source'),
  restoreTopicSource: json('restore:topic '),
}

const OLD_TABLES = Object.keys(FORMS) as readonly OldTable[]

/**
 * Converts a pseudo-setting to the typed record that it encodes. Real settings and other records are returned
 * unchanged.
 */
export function typedForm(record: MetadataRecord): MetadataRecord {
  if (record.name !== 'config' || record.value.resourceKind !== BROKER_RESOURCE) return record
  const { resourceName, name, value } = record.value
  if (resourceName.startsWith(LOG_START)) {
    const [topicId = '', partition] = resourceName.slice(LOG_START.length).split(' ')
    return { name: 'logStart', value: { topicId, partition: Number(partition), offset: Number(value) } }
  }
  const path = `${resourceName}:${name}`
  const table = OLD_TABLES.find((candidate) => path.startsWith(FORMS[candidate].prefix))
  if (table === undefined) return record
  const form = FORMS[table]
  return rowRecord(table, path.slice(form.prefix.length), value === null ? null : form.parse(value))
}

// Millrace 0.1 has no record types for tables and log start offsets. It stores them as settings of pseudo-brokers that
// clients cannot address, and an upgraded cluster keeps doing so until it is finalized. Only this file knows that
// encoding.
//
// Both encodings are replayed into the same in-memory state, so finalization does not have to rewrite any data.
import type { ClusterImage } from '../image/image.ts'
import { hasMark, levelOfFeature, levelOfRecord, metadataLevel, SECURITY_RECORDS, supports } from './levels.ts'
import { type MetadataRecord, rowRecord } from './records.ts'
import { type RowChange, type TableName, type TableRows } from './table-records.ts'

const BROKER_RESOURCE = 4
const LOG_START = 'log start '

/** How a row is stored as a setting. */
interface SettingForm<Row> {
  /** A row is stored under the name `prefix + key`, which has the form `RESOURCE:SETTING`. */
  readonly prefix: string
  format(row: Row): string
  parse(text: string): Row
}

function json<Row>(prefix: string): SettingForm<Row> {
  return { prefix, format: (row) => JSON.stringify(row), parse: (text) => JSON.parse(text) as Row }
}

function field<K extends string, V>(prefix: string, name: K, parse: (text: string) => V): SettingForm<Record<K, V>> {
  return { prefix, format: (row) => String(row[name]), parse: (text) => ({ [name]: parse(text) }) as Record<K, V> }
}

/** The tables that exist in Millrace 0.1. Newer tables get rows only in a finalized cluster. */
type OldTable = Exclude<TableName, 'topicDeletion' | 'undeletedTopic' | 'recoverableTopic' | 'controllerTerm'>

const FORMS: { readonly [N in OldTable]: SettingForm<TableRows[N]> } = {
  backupDefault: field('founding:backups', 'coversAllTopics', (text) => text === 'true'),
  loginSecret: field('logins:login.secret', 'secret', String),
  removedUser: { prefix: 'removed users:', format: () => '', parse: () => ({}) },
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
    format: ({ holds }) => JSON.stringify(holds),
    parse: (text) => ({ holds: JSON.parse(text) as TableRows['tierHolds']['holds'] }),
  },
  restoreAttempt: field('restore:attempt', 'attempt', String),
  restoreSource: json('restore:source'),
  restoreTopicSource: json('restore:topic '),
}

export const OLD_TABLES = Object.keys(FORMS) as readonly OldTable[]

/**
 * Converts a decision's records to the encoding of the cluster's metadata level. Every decision passes through here.
 */
export function recordsToWrite(image: ClusterImage, records: readonly MetadataRecord[]): readonly MetadataRecord[] {
  const [first] = records
  if (first === undefined) return records
  const level = first.name === 'finalizedLevel' ? first.value.level : metadataLevel(image)
  const written = records.map((record) => recordAtLevel(record, level))
  const security = levelOfFeature('security')
  const needsMark = !hasMark(image, SECURITY_RECORDS) && records.some(({ name }) => levelOfRecord(name) === security)
  return needsMark ? [SECURITY_RECORDS, ...written] : written
}

/** Converts a record to the encoding used at this metadata level. */
export function recordAtLevel(record: MetadataRecord, level: number): MetadataRecord {
  return supports(level, 'stateRecords') ? typedForm(record) : settingForm(record)
}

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

/**
 * Encodes a table or log start record as a pseudo-broker setting, which nodes of every metadata level can read. This is
 * the reverse of {@link typedForm}.
 */
export function settingForm(record: MetadataRecord): MetadataRecord {
  if (record.name === 'logStart') {
    const { topicId, partition, offset } = record.value
    return setting(`${LOG_START}${topicId} ${partition}:offset`, String(offset))
  }
  if (!(record.name in FORMS)) return record
  const form: SettingForm<unknown> = FORMS[record.name as OldTable]
  const { key, row } = record.value as RowChange<unknown>
  return setting(form.prefix + key, row === null ? null : form.format(row))
}

function setting(path: string, value: string | null): MetadataRecord {
  const colon = path.indexOf(':')
  const names = { resourceName: path.slice(0, colon), name: path.slice(colon + 1) }
  return { name: 'config', value: { resourceKind: BROKER_RESOURCE, ...names, value } }
}

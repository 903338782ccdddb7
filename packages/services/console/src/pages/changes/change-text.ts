import { pluralize } from '@millrace/base'
import type { Subject } from '@millrace/diagnostics'
import type { Change } from '@millrace/operations'
import type { ChangeRow } from './change-reading.ts'

/** More are in the data of the page. */
const MAX_DETAILS = 4

/** What a user did, as the rest of a sentence that begins with the name: `deleted topic order-events`. */
export function changeText(change: Change): string {
  const { type, action } = change
  const text = TEXTS[`${type} ${action}`]?.(change)
  return text ?? `${action} ${type} ${change.name}${formatDetails(change)}`
}

/** Who made the change. Without authentication, only the client id and host identify it. */
export function whoText({ user, clientId, host }: ChangeRow): string {
  if (user !== null && user !== 'ANONYMOUS') return user
  return clientId === null ? host : `${clientId} at ${host}`
}

/** What the change is about, if it has a page. */
export function subjectOf({ type, name }: Change): Subject | null {
  return type === 'topic' || type === 'group' || type === 'broker' || type === 'user' ? { type, name } : null
}

type Text = (change: Change) => string

const partitionsOf = ({ partitions = [] }: Change): string => pluralize(partitions.length, 'partition')
const settingOf = ({ settings = [] }: Change, wanted: string): { from: string | null; to: string | null } =>
  settings.find(({ name }) => name === wanted) ?? { from: null, to: null }

const TEXTS: Readonly<Record<string, Text>> = {
  'topic create': (one) => `created topic ${one.name}${formatDetails(one)}`,
  'topic delete': ({ name }) => `deleted topic ${name}`,
  'topic alter': (one) => `changed topic ${one.name}${formatDetails(one)}`,
  'topic reassign': (one) =>
    `reassigned ${partitionsOf(one)} of topic ${one.name} to other brokers${formatReason(one)}`,
  'topic move': (one) => `moved ${partitionsOf(one)} of topic ${one.name} to other directories`,
  'topic elect': (one) => `elected leaders for ${partitionsOf(one)} of topic ${one.name}`,
  'topic delete-records': (one) => `deleted records in ${partitionsOf(one)} of topic ${one.name}`,
  'group alter': (one) => `changed group ${one.name}${formatDetails(one)}`,
  'group delete': ({ name }) => `deleted group ${name}`,
  'group reset-offsets': (one) =>
    `reset the offsets of group ${one.name} in ${partitionsOf(one)}${formatPartitions(one)}`,
  'group delete-offsets': (one) => `deleted the offsets of group ${one.name} in ${partitionsOf(one)}`,
  'acl create': (one) => aclText(one, 'to'),
  'acl delete': (one) => `removed the ACL: ${aclText(one, 'from')}`,
  'user create': ({ name }) => `added user ${name}`,
  'user alter': ({ name }) => `changed the password of user ${name}`,
  'user delete': ({ name }) => `removed user ${name}`,
  'quota create': (one) => `set a quota for ${formatEntity(one)}${formatDetails(one)}`,
  'quota alter': (one) => `changed the quota of ${formatEntity(one)}${formatDetails(one)}`,
  'quota delete': (one) => `removed the quota of ${formatEntity(one)}`,
  'broker alter': (one) => `changed broker ${one.name}${formatDetails(one)}`,
  'broker delete': ({ name }) => `removed broker ${name} from the cluster`,
  'controller create': ({ name }) => `added node ${name} to the controller quorum`,
  'controller delete': ({ name }) => `removed node ${name} from the controller quorum`,
  'schema create': (one) => `registered version ${settingOf(one, 'version').to} of schema ${one.name}`,
  'schema delete': (one) => {
    const { from } = settingOf(one, 'version')
    return `deleted ${from === null ? '' : `version ${from} of `}schema ${one.name}`
  },
  'schema alter': (one) => `changed schema ${one.name}${formatDetails(one)}`,
  'transaction commit': (one) => `committed a transaction of ${one.name}`,
  'transaction abort': (one) => `aborted a transaction of ${one.name}`,
}

/** Why automatic balancing moved the first of the partitions. */
function formatReason({ partitions: [first] = [] }: Change): string {
  return typeof first?.reason === 'string' ? `: ${first.reason}` : ''
}

/** Quotas have the parts of their entity as their name: `user=ann,client-id=<default>`. */
function formatEntity({ name }: Change): string {
  return name
    .replaceAll('=<default>', ' without a quota of its own')
    .replaceAll(/(^|,)(user|client-id|ip)=/g, (_, before, kind) => `${before === '' ? '' : ' with '}${kind} `)
}

/** `: compression.type zstd → uncompressed`. */
function formatDetails({ settings = [], action }: Change): string {
  const texts = settings.slice(0, MAX_DETAILS).map(({ name, from, to, isHidden }) => {
    if (isHidden === true) return `${name} (secret)`
    return action === 'create' ? `${name} ${to ?? 'default'}` : `${name} ${from ?? 'default'} → ${to ?? 'default'}`
  })
  const rest = settings.length - texts.length
  return texts.length === 0 ? '' : `: ${texts.join(', ')}${rest > 0 ? ` and ${rest} more` : ''}`
}

/** `: orders 9 from 48,211,906 to 48,211,907`. */
function formatPartitions({ partitions = [] }: Change): string {
  const [first] = partitions
  if (first === undefined || partitions.length > 1) return ''
  // The former start offset of a share group is not recorded.
  if (first.from === undefined) return `: ${first.topic ?? ''} ${first.partition} to ${String(first.to ?? 'none')}`
  return `: ${first.topic ?? ''} ${first.partition} from offset ${String(first.from ?? 'none')} to ${String(first.to ?? 'none')}`
}

/** ACLs have the type and name of the resource as their name: `topic:orders`. */
function aclText(one: Change, side: 'from' | 'to'): string {
  const of = (name: string): string => settingOf(one, name)[side] ?? ''
  const who = of('principal').replace(/^User:/, '')
  const [type = '', ...name] = one.name.split(':')
  const what = `${of('operation').replaceAll('_', ' ')} ${type.replaceAll('_', ' ')} ${name.join(':')}${of('pattern') === 'prefixed' ? '…' : ''}`
  const verb = of('permission') === 'deny' ? 'denied' : 'allowed'
  return `${verb} ${who === '*' ? 'everybody' : who} to ${what}`
}

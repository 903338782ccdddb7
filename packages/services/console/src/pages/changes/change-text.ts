import { pluralize } from '@millrace/base'
import type { Subject } from '@millrace/diagnostics'
import type { Change } from '@millrace/operations'
import type { ChangeRow } from './change-reading.ts'

/** The maximum number of details shown per change. The page's JSON has them all. */
const MAX_DETAILS = 4

/** Describes a change as a phrase that follows the user's name, such as `deleted topic order-events`. */
export function changeText(change: Change): string {
  const { type, action } = change
  const text = TEXTS[`${type} ${action}`]?.(change)
  return text ?? `${action} ${type} ${change.name}${formatDetails(change)}`
}

/** Returns who made a change: the user, or the client ID and host if there was no authentication. */
export function whoText({ user, clientId, host }: ChangeRow): string {
  if (user !== null && user !== 'ANONYMOUS') return user
  return clientId === null ? host : `${clientId} at ${host}`
}

/** Returns the changed resource, if the console has a page for it. */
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

/** Formats the reason that automatic balancing gave for moving the first partition. */
function formatReason({ partitions: [first] = [] }: Change): string {
  return typeof first?.reason === 'string' ? `: ${first.reason}` : ''
}

/** Formats a quota's entity, which the audit log stores as a name like `user=ann,client-id=<default>`. */
function formatEntity({ name }: Change): string {
  return name
    .replaceAll('=<default>', ' without a quota of its own')
    .replaceAll(/(^|,)(user|client-id|ip)=/g, (_, before, kind) => `${before === '' ? '' : ' with '}${kind} `)
}

/** Formats the changed settings as a suffix, such as `: compression.type zstd → uncompressed`. */
function formatDetails({ settings = [], action }: Change): string {
  const texts = settings.slice(0, MAX_DETAILS).map(({ name, from, to, isHidden }) => {
    if (isHidden === true) return `${name} (secret)`
    return action === 'create' ? `${name} ${to ?? 'default'}` : `${name} ${from ?? 'default'} → ${to ?? 'default'}`
  })
  const rest = settings.length - texts.length
  return texts.length === 0 ? '' : `: ${texts.join(', ')}${rest > 0 ? ` and ${rest} more` : ''}`
}

/** Formats the changed offsets as a suffix, such as `: orders 9 from 48,211,906 to 48,211,907`. */
function formatPartitions({ partitions = [] }: Change): string {
  const [first] = partitions
  if (first === undefined || partitions.length > 1) return ''
  // The former start offset of a share group is not recorded.
  if (first.from === undefined) return `: ${first.topic ?? ''} ${first.partition} to ${String(first.to ?? 'none')}`
  return `: ${first.topic ?? ''} ${first.partition} from offset ${String(first.from ?? 'none')} to ${String(first.to ?? 'none')}`
}

/** Describes an ACL change. The change's name holds the resource type and name, as in `topic:orders`. */
function aclText(one: Change, side: 'from' | 'to'): string {
  const of = (name: string): string => settingOf(one, name)[side] ?? ''
  const who = of('principal').replace(/^User:/, '')
  const [type = '', ...name] = one.name.split(':')
  const what = `${of('operation').replaceAll('_', ' ')} ${type.replaceAll('_', ' ')} ${name.join(':')}${of('pattern') === 'prefixed' ? '…' : ''}`
  const verb = of('permission') === 'deny' ? 'denied' : 'allowed'
  return `${verb} ${who === '*' ? 'everybody' : who} to ${what}`
}

import { pluralize } from '@millrace/base'
import type { Subject } from '@millrace/diagnostics'
import { type Change, shownSettings } from '@millrace/operations'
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
  'topic create': creationText,
  'topic delete': ({ name }) => `deleted topic ${name}`,
  'topic alter': (change) => `changed topic ${change.name}${formatDetails(change)}`,
  'topic reassign': (change) =>
    `reassigned ${partitionsOf(change)} of topic ${change.name} to other brokers${formatReason(change)}`,
  'topic move': (change) => `moved ${partitionsOf(change)} of topic ${change.name} to other directories`,
  'topic elect': (change) => `elected leaders for ${partitionsOf(change)} of topic ${change.name}`,
  'topic delete-records': (change) => `deleted records in ${partitionsOf(change)} of topic ${change.name}`,
  'topic erase': (change) => `erased keys from topic ${change.name} (erasure ${settingOf(change, 'erasure').to})`,
  'group alter': (change) => `changed group ${change.name}${formatDetails(change)}`,
  'group delete': ({ name }) => `deleted group ${name}`,
  'group reset-offsets': (change) =>
    `reset the offsets of group ${change.name} in ${partitionsOf(change)}${formatPartitions(change)}`,
  'group delete-offsets': (change) => `deleted the offsets of group ${change.name} in ${partitionsOf(change)}`,
  'acl create': (change) => aclText(change, 'to'),
  'acl delete': (change) => `removed the ACL: ${aclText(change, 'from')}`,
  'user create': ({ name }) => `added user ${name}`,
  'user alter': ({ name }) => `changed the password of user ${name}`,
  'user delete': ({ name }) => `removed user ${name}`,
  'quota create': (change) => `set a quota for ${formatEntity(change)}${formatDetails(change)}`,
  'quota alter': (change) => `changed the quota of ${formatEntity(change)}${formatDetails(change)}`,
  'quota delete': (change) => `removed the quota of ${formatEntity(change)}`,
  'broker alter': (change) => `changed broker ${change.name}${formatDetails(change)}`,
  'broker delete': ({ name }) => `removed broker ${name} from the cluster`,
  'controller create': ({ name }) => `added node ${name} to the controller quorum`,
  'controller delete': ({ name }) => `removed node ${name} from the controller quorum`,
  'schema create': (change) => `registered version ${settingOf(change, 'version').to} of schema ${change.name}`,
  'schema delete': (change) => {
    const { from } = settingOf(change, 'version')
    return `deleted ${from === null ? '' : `version ${from} of `}schema ${change.name}`
  },
  'schema alter': (change) => `changed schema ${change.name}${formatDetails(change)}`,
  'transaction commit': (change) => `committed a transaction of ${change.name}`,
  'transaction abort': (change) => `aborted a transaction of ${change.name}`,
}

/** A topic that comes from a restore point is recorded as created, with two settings that name its origin. */
function creationText(change: Change): string {
  const [origin, point] = [settingOf(change, 'restored.topic').to, settingOf(change, 'restored.point').to]
  if (origin === null) return `created topic ${change.name}${formatDetails(change)}`
  const what = origin === change.name ? `undeleted topic ${origin}` : `restored topic ${origin} as ${change.name}`
  return `${what} from the restore point of ${point}`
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
function formatDetails(change: Change): string {
  const { action } = change
  const settings = shownSettings(change)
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
function aclText(change: Change, side: 'from' | 'to'): string {
  const of = (name: string): string => settingOf(change, name)[side] ?? ''
  const who = of('principal').replace(/^User:/, '')
  const [type = '', ...name] = change.name.split(':')
  const what = `${of('operation').replaceAll('_', ' ')} ${type.replaceAll('_', ' ')} ${name.join(':')}${of('pattern') === 'prefixed' ? '…' : ''}`
  const verb = of('permission') === 'deny' ? 'denied' : 'allowed'
  const host = ['*', ''].includes(of('host')) ? '' : ` from host ${of('host')}`
  return `${verb} ${who === '*' ? 'everybody' : who} to ${what}${host}`
}

import { pluralize, countText, html, type Markup } from '@millrace/base'
import type { GroupMember } from '@millrace/client'
import { column, dataTable, emptySection, rowHeader } from '../tables.ts'
import type { GroupDetails } from './group-reading.ts'

const MAX_ROWS = 100
const MAX_NAMES = 5
const MAX_PARTITIONS = 20

/** The shortest name that distinguishes members: applications often give all members the same client id. */
export function memberName({ instanceId, clientId, memberId }: GroupMember, members: readonly GroupMember[]): string {
  if (instanceId !== null) return instanceId
  const isOnly = clientId !== '' && members.filter((other) => other.clientId === clientId).length === 1
  return isOnly ? clientId : memberId
}

/** Returns a member's host, without the leading slash that Kafka adds. */
export function memberHost({ host }: GroupMember): string {
  return host.replace(/^\//, '')
}

/** Why the offsets cannot be reset now, and which members to stop. Null if the group is empty. */
export function blockingMembers({ name, members }: GroupDetails): Markup | null {
  if (members.length === 0) return null
  return html`Not yet: ${name} has ${pluralize(members.length, 'member')}, and offsets can be reset only for an empty
  group. Stop ${renderNames(members)}.`
}

/** Lists members, such as `billing-1 on 10.4.1.21 and billing-2 on 10.4.1.22`. */
function renderNames(members: readonly GroupMember[]): Markup {
  const shown = members.slice(0, MAX_NAMES)
  const rest = members.length - shown.length
  const parts = [
    ...shown.map((member) => html`<b>${memberName(member, members)}</b> on ${memberHost(member)}`),
    ...(rest > 0 ? [html`${countText(rest)} more`] : []),
  ]
  return html`${parts.map((part, at) => [at === 0 ? null : at === parts.length - 1 ? ' and ' : ', ', part])}`
}

/** The members with their hosts and partitions. */
export function membersTable({ members, partitions }: GroupDetails): Markup {
  if (members.length === 0) return emptySection('Members', 'The group has no active members.')
  const hasSeveralTopics = new Set(partitions.map(({ topic }) => topic)).size > 1
  const table = dataTable({ caption: 'Members', note: countText(members.length) }, members.slice(0, MAX_ROWS), [
    rowHeader('Member', (member) => memberName(member, members)),
    column('Host', memberHost),
    column('Partitions', (member) => assignmentText(member, hasSeveralTopics)),
  ])
  return html`${table}
  ${members.length > MAX_ROWS && html`<p class="foot">The first ${MAX_ROWS} of ${countText(members.length)}.</p>`}`
}

/** Formats a member's partitions as `1, 3, 5`, or as `orders 1, 3 and payments 0` if there are several topics. */
function assignmentText({ assignment }: GroupMember, hasSeveralTopics: boolean): string {
  if (assignment.length === 0) return 'none'
  const shown = assignment.slice(0, MAX_PARTITIONS)
  const byTopic = Map.groupBy(shown, ({ topic }) => topic)
  const texts = Array.from(byTopic, ([topic, topicPartitions]) => {
    const numbers = topicPartitions.map(({ partition }) => partition).join(', ')
    return hasSeveralTopics ? `${topic} ${numbers}` : numbers
  })
  const rest = assignment.length - shown.length
  return `${texts.join('; ')}${rest > 0 ? ` and ${countText(rest)} more` : ''}`
}

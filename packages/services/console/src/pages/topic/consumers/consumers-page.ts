import { countText, durationText, html, type Markup } from '@millrace/base'
import { type GroupState, type TopicState, UNKNOWN_GROUPS } from '@millrace/diagnostics'
import { knowsAllGroups } from '../../groups/unknown-groups.ts'
import { renderFooter, parseRowLimit } from '../../lists.ts'
import { nameLink, type Page, type PageRequest, type PageView } from '../../page.ts'
import { column, dataTable, rowHeader } from '../../tables.ts'
import { resolveTopic, topicView } from '../topic-frame.ts'

/** Lists the groups that read a topic, lagging groups first. */
export const consumersPage: Page = { path: '/topics/:topic/consumers', menuItem: 'topics', show: view }

async function view(request: PageRequest): Promise<PageView> {
  const topic = await resolveTopic(request)
  const { snapshot, query } = request
  const groups = topic.groups
    .flatMap((name) => snapshot.groups.get(name) ?? [])
    .toSorted((a, b) => (b.behindMs ?? 0) - (a.behindMs ?? 0) || (a.name < b.name ? -1 : 1))
  const rows = groups.slice(0, parseRowLimit(query))
  const counts = { found: groups.length, shown: rows.length }
  return topicView(topic, request, {
    tab: 'consumers',
    main: html`${groups.length === 0 ? noneText(topic, knowsAllGroups(snapshot)) : renderTable(topic, rows)}
    ${rows.length < groups.length && renderFooter(['topics', topic.name, 'consumers'], query, counts)}`,
    data: { topic: topic.name, total: groups.length, groups: rows },
  })
}

function noneText({ name }: TopicState, isKnown: boolean): Markup {
  if (!isKnown) return html`<p class="none">No group is known to read ${name}. ${UNKNOWN_GROUPS}</p>`
  return html`<p class="none">
    No group reads ${name}. Consumers without a group are not listed, because the cluster does not store their offsets.
  </p>`
}

function renderTable(topic: TopicState, groups: readonly GroupState[]): Markup {
  const isTroubled = ({ risk }: GroupState): boolean => risk?.severity === 'problem'
  const note = groups.some(({ topics }) => topics.length > 1) && 'lag includes their other topics'
  return dataTable({ style: 'list', caption: `Groups that read ${topic.name}`, note }, groups, [
    rowHeader('Group', ({ name }) => nameLink('groups', name)),
    column('State', (group) => stateText(group, isTroubled(group))),
    column('Members', ({ members }) => (members === null ? 'unknown' : countText(members)), 'r wide'),
    column(
      'Time lag',
      ({ behindMs }) => (behindMs === null ? 'unknown' : durationText(behindMs)),
      'r',
      (group) => isTroubled(group) && 'err',
    ),
    column('Offset lag', ({ unread }) => (unread === null ? 'unknown' : countText(unread)), 'r wide'),
  ])
}

function stateText({ state, members, because }: GroupState, isTroubled: boolean): Markup | string {
  if (because !== null) return isTroubled ? html`<span class="err is">${because}</span>` : because
  if (members === 0) return html`<span class="soft">no members</span>`
  return state === 'Stable' ? 'stable' : state
}

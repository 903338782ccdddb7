import { countText, durationText, html, type Markup } from '@millrace/base'
import type { GroupState, TopicState } from '@millrace/diagnostics'
import { knowsAllGroups, UNKNOWN_GROUPS } from '../../groups/unknown-groups.ts'
import { renderFooter, parseRowLimit } from '../../lists.ts'
import { buildUrl, type Page, type PageRequest, type PageView } from '../../page.ts'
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
  const readOthers = groups.some(({ topics }) => topics.length > 1)
  return html`<table class="list">
    <caption>
      Groups that read ${topic.name} ${readOthers && html`<small>lag includes their other topics</small>`}
    </caption>
    <thead>
      <tr>
        <th>Group</th>
        <th>State</th>
        <th class="r wide">Members</th>
        <th class="r">Time lag</th>
        <th class="r wide">Offset lag</th>
      </tr>
    </thead>
    <tbody>
      ${groups.map((group) => {
        const { name, members, behindMs, unread, risk } = group
        const isTroubled = risk?.severity === 'problem'
        return html`<tr>
          <th scope="row"><a href="${buildUrl(['groups', name])}">${name}</a></th>
          <td>${stateText(group, isTroubled)}</td>
          <td class="r wide">${members === null ? 'unknown' : countText(members)}</td>
          <td class="r ${isTroubled ? 'err' : ''}">${behindMs === null ? 'unknown' : durationText(behindMs)}</td>
          <td class="r wide">${unread === null ? 'unknown' : countText(unread)}</td>
        </tr>`
      })}
    </tbody>
  </table>`
}

function stateText({ state, members, because }: GroupState, isTroubled: boolean): Markup | string {
  if (because !== null) return isTroubled ? html`<span class="err is">${because}</span>` : because
  if (members === 0) return html`<span class="soft">no members</span>`
  return state === 'Stable' ? 'stable' : state
}

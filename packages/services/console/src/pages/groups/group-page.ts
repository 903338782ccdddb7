import { commandText, countOf, html, type Markup } from '@millrace/base'
import type { GroupState } from '@millrace/diagnostics'
import { changePanel } from '../change-panel.ts'
import { addressOf, type Page, type PageRequest, type PageView, Refusal } from '../page.ts'
import { offsetsDigest } from './group-changes.ts'
import { firstUnreadOf, type GroupDetails, type GroupPartition, placeText, readGroup } from './group-reading.ts'
import { groupCharts } from './group-charts.ts'
import { kindOf, stateText } from './groups-page.ts'
import { membersTable } from './members.ts'
import { partitionsTable, recordUrl } from './partitions.ts'
import { rebalancesTable } from './rebalances.ts'
import { readReset, type OffsetReset } from './reset.ts'
import { resetPane } from './reset-pane.ts'
import { explanationOf, type GroupJudgement, sentenceOf } from './sentence.ts'

/** A consumer group or share group: its lag and the cause, its members, and the form to reset its offsets. */
export const groupPage: Page = {
  path: '/groups/:group',
  place: 'groups',
  show: async (request) => {
    const { params, cluster, visitor, snapshot } = request
    const name = params['group'] ?? ''
    const group = await readGroup(visitor.client, cluster.nodes, name)
    if (group !== null) {
      const visible = (await visitor.seesCluster()) ? group : withoutCauseDetails(group)
      return viewOf(visible, await readReset(request, group), request)
    }
    const known = snapshot.groups.get(name)
    // The group may have been deleted since the snapshot. Only of this type the client cannot know more.
    if (known?.type === 'streams') return shortView(known, request)
    throw new Refusal(404, `There is no group ${name}.`, 'A group disappears when it has neither members nor offsets.')
  },
}

/** The console reads the causes of rebalances with its own permissions, and their details can name topics that the user may not see. */
function withoutCauseDetails(group: GroupDetails): GroupDetails {
  const rebalances = group.rebalances?.map((rebalance) => ({
    ...rebalance,
    causes: rebalance.causes.map((cause) => ({ ...cause, detail: '' })),
  }))
  return { ...group, rebalances: rebalances ?? null }
}

/** The page for what was read. */
export function viewOf(group: GroupDetails, rewind: OffsetReset, request: PageRequest): PageView {
  const { nowMs, query } = request
  const { name } = group
  const judgement = judgementOf(request, name)
  const stuck = stuckOf(group, judgement)
  return {
    title: name,
    path: html`<a href="/groups">Consumer groups</a> / ${name}`,
    main: html`<section class="say">
        <h1>${sentenceOf(group, judgement)}</h1>
        <p>${explanationOf(group, judgement, nowMs)}</p>
        ${barOf(group, stuck)}
      </section>
      ${query['change'] === 'delete' && html`<div class="gap">${deletePanel(group, request)}</div>`}
      <div class="with gap">
        <div>
          <section>${groupCharts(group, request)}</section>
          ${!group.isShare && html`<section class="gap">${rebalancesTable(group, request)}</section>`}
          <section class="gap">${membersTable(group)}</section>
        </div>
        ${resetPane(group, rewind, request)}
      </div>
      <section class="gap">${partitionsTable(group, stuck?.place ?? null)}</section>`,
    data: {
      ...group,
      findings: judgement.finding === null ? [] : [judgement.finding],
      rewind: rewind.target === null ? null : rewind.plan,
    },
  }
}

function judgementOf({ snapshot }: PageRequest, name: string): GroupJudgement {
  const state = snapshot.groups.get(name) ?? null
  return { finding: state?.risk ?? null, state }
}

interface Stuck {
  readonly place: GroupPartition
  readonly offset: number
}

/** The record at which the group is stuck, if it still is. */
function stuckOf({ partitions }: GroupDetails, { finding }: GroupJudgement): Stuck | null {
  const { topic, partition, offset } = finding?.subject ?? {}
  const place = partitions.find(
    (one) =>
      one.topic === topic && one.partition === partition && (one.offset === offset || firstUnreadOf(one) === offset),
  )
  return place === undefined || offset === undefined ? null : { place, offset }
}

function barOf({ name, members, isShare }: GroupDetails, stuck: Stuck | null): Markup {
  // A share group would get the finished records after it again.
  const skip =
    stuck !== null &&
    !isShare &&
    html`<a
      class="b"
      href="${addressOf(['groups', name], { rewind: stuck.offset + 1, of: placeText(stuck.place), unread: 'skip' })}"
      >Skip it…</a
    >`
  const record =
    stuck !== null && html`<a class="b go" href="${recordUrl(stuck.place, stuck.offset)}">View record</a> ${skip}`
  const remove =
    members.length === 0 && html`<a class="b" href="${addressOf(['groups', name], { change: 'delete' })}">Delete…</a>`
  return record === false && remove === false ? html`` : html`<p class="bar">${record} ${remove}</p>`
}

function deletePanel(group: GroupDetails, { visitor }: PageRequest): Markup {
  const { name, members, partitions } = group
  const offsets = partitions.filter(({ offset }) => offset !== null).length
  return changePanel(
    {
      title: `Delete ${name}`,
      effect: html`Its offsets of ${countOf(offsets, 'partition')} are deleted. Consumers that use this group ID again
        start according to <code>${group.isShare && 'share.'}auto.offset.reset</code>.`,
      command: `millrace group delete ${commandText(name)}`,
      refusal: members.length === 0 ? null : `${name} has ${countOf(members.length, 'member')}. Stop them first.`,
      action: {
        address: addressOf(['groups', name, 'delete']),
        text: `Delete ${name}`,
        fields: { offsets, seen: offsetsDigest(partitions) },
      },
      cancel: addressOf(['groups', name]),
    },
    visitor,
  )
}

/** Streams groups have requests of their own, which the client does not have. */
function shortView(state: GroupState, request: PageRequest): PageView {
  const { name, members } = state
  return {
    title: name,
    path: html`<a href="/groups">Consumer groups</a> / ${name}`,
    main: html`<section class="say">
        <h1>${name} is ${stateText(state.state)}${members !== null && `, with ${countOf(members, 'member')}`}.</h1>
        <p>The console cannot read the members and offsets of a ${kindOf(state)} group. Kafka’s own tools show them.</p>
      </section>
      <section class="gap">${groupCharts({ name, rebalances: null }, request)}</section>`,
    data: state,
  }
}

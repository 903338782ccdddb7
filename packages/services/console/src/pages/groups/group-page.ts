import { html, type Markup, namedCommand, pluralize } from '@millrace/base'
import { diagnoseRetries, findSkew, type GroupState, type Skew } from '@millrace/diagnostics'
import { changePanel } from '../change-panel.ts'
import { buildUrl, type Page, type PageRequest, type PageView, PageError } from '../page.ts'
import { offsetsDigest } from './group-changes.ts'
import {
  firstUnreadOffset,
  type GroupDetails,
  type GroupPartition,
  partitionLabel,
  readGroup,
} from './group-reading.ts'
import { groupCharts } from './group-charts.ts'
import { kindOf, stateText } from './groups-page.ts'
import { membersTable } from './members.ts'
import { partitionsTable, recordUrl } from './partitions.ts'
import { rebalancesTable } from './rebalances.ts'
import { readReset, type OffsetReset } from './reset.ts'
import { resetPane } from './reset-pane.ts'
import { readGroupRetries, retriesSection } from './retries.ts'
import { renderExplanation, type GroupDiagnosis, headline } from './sentence.ts'
import { readShareDetails, type ShareDetails, shareSections } from './share-group.ts'

/**
 * The page for one consumer group or share group. It shows the lag and its cause, the members, and a form to reset the
 * offsets.
 */
export const groupPage: Page = {
  path: '/groups/:group',
  menuItem: 'groups',
  show: async (request) => {
    const { params, cluster, visitor, snapshot } = request
    const name = params['group'] ?? ''
    const group = await readGroup(visitor.client, cluster.nodes, name)
    if (group !== null) {
      const visible = (await visitor.seesCluster()) ? group : withoutCauseDetails(group)
      const details = group.isShare ? { ...visible, share: await readShareDetails(group, request) } : visible
      const retries = await readGroupRetries(group, request)
      return buildView(
        { ...details, retries, skew: await readSkew(group, request) },
        await readReset(request, group),
        request,
      )
    }
    const known = snapshot.groups.get(name)
    // The admin client cannot describe streams groups, so show them from the snapshot. For any other group type, a
    // missing description means that the group has been deleted.
    if (known?.type === 'streams') return shortView(known, request)
    throw new PageError(
      404,
      `There is no group ${name}.`,
      'A group disappears when it has neither members nor offsets.',
    )
  },
}

/** Looks for a hot key, with the user's own permissions. */
async function readSkew(
  { isShare, members, partitions }: GroupDetails,
  { visitor }: PageRequest,
): Promise<Skew | null> {
  if (isShare || members.length === 0) return null
  return findSkew(
    visitor.client,
    partitions.map((partition) => ({ ...partition, logEnd: partition.end })),
  )
}

/**
 * Removes the details from a group's rebalance causes. The details are read with the console's permissions, so they can
 * name topics that the user is not allowed to see.
 */
function withoutCauseDetails(group: GroupDetails): GroupDetails {
  const rebalances = group.rebalances?.map((rebalance) => ({
    ...rebalance,
    causes: rebalance.causes.map((cause) => ({ ...cause, detail: '' })),
  }))
  return { ...group, rebalances: rebalances ?? null }
}

export function buildView(
  group: GroupDetails & { readonly share?: ShareDetails },
  rewind: OffsetReset,
  request: PageRequest,
): PageView {
  const { nowMs, query } = request
  const { name, share } = group
  const diagnosis = findDiagnosis(request, group)
  const stuck = findStuck(group, diagnosis)
  return {
    title: name,
    path: html`<a href="/groups">Consumer groups</a> / ${name}`,
    main: html`<section class="say">
        <h1>${headline(group, diagnosis)}</h1>
        <p>${renderExplanation(group, diagnosis, nowMs)}</p>
        ${group.isShare && html`<p>This is a share group: its members take single records as jobs from a queue.</p>`}
        ${renderBar(group, stuck)}
      </section>
      ${query['change'] === 'delete' && html`<div class="gap">${deletePanel(group, request)}</div>`}
      ${retriesSection(group, request)}
      <div class="with gap">
        <div>
          ${share !== undefined && shareSections(share)}
          <section class="${group.isShare && 'gap'}">${groupCharts(group, request)}</section>
          ${!group.isShare && html`<section class="gap">${rebalancesTable(group, request)}</section>`}
          <section class="gap">${membersTable(group)}</section>
        </div>
        ${resetPane(group, rewind, request)}
      </div>
      <section class="gap">${partitionsTable(group, stuck?.topicPartition ?? null)}</section>`,
    data: {
      ...group,
      findings: diagnosis.finding === null ? [] : [diagnosis.finding],
      rewind: rewind.target === null ? null : rewind.plan,
    },
  }
}

function findDiagnosis({ snapshot, nowMs }: PageRequest, { name, retries }: GroupDetails): GroupDiagnosis {
  const state = snapshot.groups.get(name) ?? null
  const risk = state?.risk ?? null
  // Compute the finding from the retries that this page has just read. The snapshot's finding is older, so it could put
  // a retry count in the heading that differs from the rest of the page.
  const isAboutRetries = typeof retries === 'object' && (risk === null || risk.kind === 'retries-waiting')
  return { finding: isAboutRetries ? diagnoseRetries(retries, nowMs) : risk, state }
}

interface Stuck {
  readonly topicPartition: GroupPartition
  readonly offset: number
  /** Whether the record is known to be the one that fails, and not just the first of several. */
  readonly isCause: boolean
  /** How many offsets before it are not committed, as when records of different keys are handled concurrently. */
  readonly earlier: number
}

/** The record at which the group is stuck, if it still is. */
function findStuck({ partitions }: GroupDetails, { finding }: GroupDiagnosis): Stuck | null {
  const { topic, partition, offset, isCause = false } = finding?.subject ?? {}
  const topicPartition = partitions.find((entry) => entry.topic === topic && entry.partition === partition)
  const next = topicPartition === undefined ? null : firstUnreadOffset(topicPartition)
  if (topicPartition === undefined || offset === undefined || next === null) return null
  if (topicPartition.offset === offset) return { topicPartition, offset, isCause, earlier: 0 }
  const isStuck = next === offset || (next < offset && finding?.kind === 'group-failed')
  return isStuck ? { topicPartition, offset, isCause, earlier: offset - next } : null
}

function renderBar({ name, members, isShare }: GroupDetails, stuck: Stuck | null): Markup {
  // Do not offer to skip the stuck record in a share group. Skipping resets the group's offset, which would redeliver
  // later records that are already finished.
  const skip =
    stuck?.isCause === true &&
    !isShare &&
    html`<a
      id="skip"
      class="b"
      href="${buildUrl(['groups', name], { rewind: stuck.offset + 1, of: partitionLabel(stuck.topicPartition), unread: 'skip' })}"
      >${stuck.earlier === 0 ? 'Skip it…' : `Skip it and ${pluralize(stuck.earlier, 'earlier record')}…`}</a
    >`
  const record =
    stuck !== null &&
    html`<a class="b go" href="${recordUrl(stuck.topicPartition, stuck.offset)}"
        >${stuck.isCause ? 'View record' : 'View records'}</a
      >
      ${skip}`
  const remove =
    members.length === 0 && html`<a class="b" href="${buildUrl(['groups', name], { change: 'delete' })}">Delete…</a>`
  const advice =
    skip !== false &&
    stuck !== null &&
    stuck.earlier > 0 &&
    html`<p>
      The group has not committed ${pluralize(stuck.earlier, 'earlier record')} either. To skip only the one that fails,
      first run the consumer with <code>concurrency: 1</code> until it stops there.
    </p>`
  return record === false && remove === false
    ? html``
    : html`${advice}
        <p class="bar">${record} ${remove}</p>`
}

function deletePanel(group: GroupDetails, { visitor }: PageRequest): Markup {
  const { name, members, partitions } = group
  const offsets = partitions.filter(({ offset }) => offset !== null).length
  return changePanel(
    {
      title: `Delete ${name}`,
      effect: html`Its offsets of ${pluralize(offsets, 'partition')} are deleted. Consumers that use this group ID again
        start according to <code>${group.isShare && 'share.'}auto.offset.reset</code>.`,
      command: namedCommand('group delete', name),
      refusal: members.length === 0 ? null : `${name} has ${pluralize(members.length, 'member')}. Stop them first.`,
      action: {
        address: buildUrl(['groups', name, 'delete']),
        text: `Delete ${name}`,
        fields: { offsets, seen: offsetsDigest(partitions) },
      },
      cancel: buildUrl(['groups', name]),
    },
    visitor,
  )
}

/** A reduced page for streams groups, whose admin requests the client does not implement. */
function shortView(state: GroupState, request: PageRequest): PageView {
  const { name, members } = state
  return {
    title: name,
    path: html`<a href="/groups">Consumer groups</a> / ${name}`,
    main: html`<section class="say">
        <h1>${name} is ${stateText(state.state)}${members !== null && `, with ${pluralize(members, 'member')}`}.</h1>
        <p>The console cannot read the members and offsets of a ${kindOf(state)} group. Kafka’s own tools show them.</p>
      </section>
      <section class="gap">${groupCharts({ name, rebalances: null }, request)}</section>`,
    data: state,
  }
}

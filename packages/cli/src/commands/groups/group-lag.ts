import { setTimeout as sleep } from 'node:timers/promises'
import { pluralize, durationText, MillraceError } from '@millrace/base'
import { retryTopic } from '@millrace/client'
import type { WaitingRetries } from '@millrace/client/internal'
import {
  chooseFinding,
  diagnoseStop,
  type Finding,
  findSkew,
  groupPath,
  readRecordedFindings,
  type GroupLag,
  type GroupRebalances,
  type GroupSummary,
  type LagStatus,
  lastErrorText,
  type NodeGroups,
  type RebalanceCause,
  type RebalanceMove,
  releaseCommand,
  type Skew,
  skewText,
  waitingRetriesText,
  withErrorMessages,
} from '@millrace/diagnostics'
import { connectionSettings } from '../../client-settings.ts'
import { type ClusterOptions, withClient } from '../../connect.ts'
import { httpAccess } from '../../http-access.ts'
import { getJson, type HttpEndpoint, httpEndpoints, HttpRejection, namedEndpoints } from '../../http-endpoints.ts'
import { mayBeSkewed } from '../../lag-causes.ts'
import { note, print, printError, printJson, displayName, watchReader } from '../../output.ts'
import { printTable } from '../../tables.ts'
import { withProgramName } from '../../program-name.ts'
import { secondsCell } from '../../times.ts'
import { reportedRetries } from '../../waiting-retries.ts'

export interface LagOptions extends ClusterOptions {
  /** The HTTP endpoints to use instead of those that the brokers report. */
  readonly http?: string
}

/** A group with what its coordinator's report lacks. */
type Completed<T> = T & {
  /** Set only while the group has records waiting to be retried. */
  readonly retries: WaitingRetries | undefined
  /** Why the group has stopped or leaves a topic unread, or null. */
  readonly finding: Finding | null
}

/**
 * Shows the lag of every group, or the per-partition lag of the given groups. Includes the time left until retention
 * deletes unread records.
 */
export async function groupLag(names: readonly string[], options: LagOptions): Promise<void> {
  const endpoints = await findEndpoints(options)
  if (names.length === 0) return showAll(endpoints, options)
  const complete = await completer(endpoints, names, options)
  for (const name of new Set(names)) {
    const lag = await fetchGroup<GroupLag & { readonly unmonitored?: boolean }>(endpoints, name, '')
    if (lag.unmonitored === true)
      note(
        `Group ${displayName(name)} is not monitored for lack of memory, so its status is unknown. For its lag, run millrace group describe.`,
      )
    const group = { ...complete(lag), skew: await readSkew(lag, options) }
    if (options.json === true) printJson(group)
    else showGroup(group)
  }
}

/**
 * Reads the retries and recorded failures of groups. With `--http`, only failures that a coordinator knows are shown.
 */
async function completer(
  endpoints: readonly HttpEndpoint[],
  names: readonly string[],
  options: LagOptions,
): Promise<<T extends GroupSummary>(summary: T) => Completed<T>> {
  const retries = await findRetries(endpoints, names, options)
  const hasBrokers = options.http === undefined && names.length > 0
  const read = hasBrokers ? await withClient(options, ({ admin }) => readRecordedFindings(admin, new Set(names))) : null
  if (read?.error) note(`Some groups may have stopped unnoticed: ${displayName(read.error.message)}`)
  return (summary) => {
    const finding = chooseFinding(read?.findings.get(summary.group) ?? null, diagnoseStop(summary, Date.now()))
    return {
      ...summary,
      status: finding?.kind === 'group-failed' ? 'STOP' : summary.status,
      retries: retries.get(summary.group),
      finding,
    }
  }
}

/** Looks for a hot key. With `--http`, keys are omitted, because reading them needs a broker connection. */
async function readSkew(group: GroupLag, options: LagOptions): Promise<Skew | null> {
  if (!mayBeSkewed(group)) return null
  if (options.http !== undefined) return findSkew(null, group.partitions)
  return withClient(options, (client) => findSkew(client, group.partitions))
}

/** Shows the last rebalances of a group: cause, duration, and the partitions that moved. */
export async function groupRebalances(name: string, options: LagOptions & { readonly moves?: boolean }): Promise<void> {
  const response = await fetchGroup<GroupRebalances>(await findEndpoints(options), name, '/rebalances')
  if (options.json === true) return printJson(response)
  const { group, state, watchedSince, count, totalMs, reasons, rebalances } = response
  const kinds = Object.entries(reasons).map(([reason, times]) => `${reason} ${times}`)
  const sum = count === 0 ? 'no rebalances' : `${pluralize(count, 'rebalance')}, ${durationText(totalMs)} in all`
  print(
    `${displayName(group)} is ${state}; ${sum} since ${watchedSince}${count === 0 ? '' : `: ${kinds.join(', ')}`}\n`,
  )
  if (rebalances.length === 0) return
  print('\n')
  printTable(
    ['STARTED', 'GENERATION', 'TOOK', 'MEMBERS', 'MOVED', 'CAUSE'],
    rebalances.map((rebalance) => [
      rebalance.startedAt,
      rebalance.generation,
      durationText(rebalance.durationMs),
      rebalance.members,
      rebalance.moved ?? '-',
      causesText(rebalance.causes),
    ]),
  )
  if (options.moves === true) for (const { generation, moves } of rebalances) printMoves(generation, moves)
}

function printMoves(generation: number, moves: readonly RebalanceMove[]): void {
  if (moves.length === 0) return
  print(`\nGeneration ${generation} moved\n`)
  for (const { topic, partitions, from, to } of moves)
    print(
      `  ${topic ?? 'a deleted topic'}:${partitions.join(',')} from ${displayName(from ?? 'nobody')} to ${displayName(to)}\n`,
    )
}

const MAX_CAUSES_SHOWN = 4

function causesText(causes: readonly RebalanceCause[]): string {
  const shown = causes.slice(0, MAX_CAUSES_SHOWN).map(({ reason, clientId, memberId, detail }) => {
    const who = clientId === '' ? memberId : clientId
    return `${who === '' ? '' : `${who} `}${reason}${detail === '' ? '' : ` (${detail})`}`
  })
  const more = causes.length - shown.length
  return more > 0 ? `${shown.join(', ')} and ${more} more` : shown.join(', ')
}

/** Returns the HTTP endpoints of `--http`, or else those that the brokers report. */
async function findEndpoints(options: LagOptions): Promise<readonly HttpEndpoint[]> {
  if (options.http === undefined)
    return withClient(options, async (client, connection) => httpEndpoints(client, await httpAccess(connection)))
  watchReader({ outlivesReader: false })
  return namedEndpoints(options.http, await httpAccess(await connectionSettings(options)))
}

/**
 * Returns each group's pending retries, with the error messages of the failed records. With `--http`, the messages are
 * omitted, because reading them needs a broker connection.
 */
async function findRetries(
  endpoints: readonly HttpEndpoint[],
  groups: readonly string[],
  options: LagOptions,
): Promise<ReadonlyMap<string, WaitingRetries>> {
  if (groups.length === 0) return new Map()
  const {
    byTopic,
    failures: [failure],
  } = await reportedRetries(endpoints)
  if (failure !== undefined) note(`Waiting retries may be missing. ${failure.message}`)
  const waiting = groups.flatMap((group) => {
    const retries = byTopic.get(retryTopic(group))
    return retries === undefined || retries.waiting === 0 ? [] : { ...retries, group }
  })
  const hasMessages = waiting.length > 0 && options.http === undefined
  const found = hasMessages ? await withClient(options, (client) => withErrorMessages(client, waiting)) : waiting
  return new Map(found.map((retries) => [retries.group, retries]))
}

/** Returns an error if the groups of a node are missing, in whole or in part. */
function listingErrors(response: PromiseSettledResult<NodeGroups>): readonly MillraceError[] {
  if (response.status === 'rejected') return [response.reason as MillraceError]
  const { unloadedPartitions = 0 } = response.value
  if (unloadedPartitions === 0) return []
  const message = `Groups are missing, because a broker has no memory to load ${pluralize(unloadedPartitions, 'coordinator partition')}.`
  return [new MillraceError('UNREACHABLE', message, { fix: 'For details: millrace doctor' })]
}

/**
 * Shows the groups that each node coordinates. If a node does not respond or cannot load its groups, prints the other
 * groups and then fails.
 */
async function showAll(endpoints: readonly HttpEndpoint[], options: LagOptions): Promise<void> {
  const responses = await Promise.allSettled(endpoints.map((endpoint) => getJson<NodeGroups>(endpoint, '/groups')))
  const summaries = responses
    .flatMap((response) => (response.status === 'fulfilled' ? response.value.groups : []))
    .toSorted((a, b) => (a.group < b.group ? -1 : 1))
  for (const response of responses) {
    const count = response.status === 'fulfilled' ? (response.value.unmonitored ?? 0) : 0
    if (count > 0) note(`A broker has left out ${pluralize(count, 'group')} for lack of memory. Delete idle groups.`)
  }
  const responding = endpoints.filter((_, at) => responses[at]?.status === 'fulfilled')
  const complete = await completer(
    responding,
    summaries.map(({ group }) => group),
    options,
  )
  const groups = summaries.map(complete)
  const failed = responses.flatMap(listingErrors)
  const [first] = failed
  if (options.json === true) for (const group of groups) printJson(group)
  else if (groups.length > 0) printSummaries(groups)
  else if (first === undefined) printError('There are no groups.\n')
  if (first === undefined) return
  throw new MillraceError('UNREACHABLE', failed.map(({ message }) => message).join('\n'), {
    cause: first,
    fix: first.fix ?? '',
  })
}

const SUMMARY = ['GROUP', 'STATE', 'MEMBERS', 'STATUS', 'LAG', 'MAX-LAG', 'BEHIND', 'RETENTION-IN', 'REBALANCES']

function summaryCells(group: GroupSummary): readonly (string | number)[] {
  const { state, members, status, sumLag, maxLag, maxLagSeconds, rebalances } = group
  return [
    group.group,
    state,
    members,
    status,
    sumLag ?? '-',
    maxLag ?? '-',
    secondsCell(maxLagSeconds),
    retentionText(group),
    rebalances,
  ]
}

/** Prints the lag table, why groups have stopped, and the pending retries, which do not count as lag. */
function printSummaries(groups: readonly Completed<GroupSummary>[]): void {
  printTable(SUMMARY, groups.map(summaryCells))
  const nowMs = Date.now()
  for (const { message, fix } of groups.flatMap(({ finding }) => finding ?? []))
    print(`\n${displayName(message)}\n  ${displayName(withProgramName(fix ?? ''))}\n`)
  for (const { group, retries } of groups) {
    if (retries === undefined) continue
    const inMs = (retries.nextDueMs ?? 0) - nowMs
    const next = inMs > 0 ? `the next in ${durationText(inMs)}` : 'and the next is due now'
    print(`\n${displayName(group)} ${waitingRetriesText(retries)}, ${next}.\n`)
    print(`  ${displayName(lastErrorText(retries, nowMs))}\n`)
    print(`  To retry all now: ${withProgramName(releaseCommand(retries.topic))}\n`)
  }
}

function showGroup(group: Completed<GroupLag> & { readonly skew: Skew | null }): void {
  printSummaries([group])
  if (group.skew !== null) print(`\n${displayName(skewText(group.skew))}\n`)
  print('\n')
  const titles = [
    'TOPIC',
    'PARTITION',
    'STATUS',
    'OFFSET',
    'LOG-END',
    'LAG',
    'BEHIND',
    'RETENTION-IN',
    'CLIENT-ID',
    'HOST',
  ]
  const rows = group.partitions.map((partition) => [
    partition.topic,
    partition.partition,
    partition.status,
    partition.offset,
    partition.logEnd ?? '-',
    partition.lag ?? '-',
    secondsCell(partition.lagSeconds),
    retentionText(partition),
    partition.clientId ?? '-',
    partition.host ?? '-',
  ])
  printTable(titles, rows)
  print('\n')
}

/** The time until retention deletes unread records. */
function retentionText({ secondsToRetention, losesRecords }: LagStatus): string {
  if (losesRecords === false) return 'never'
  return secondsToRetention === 0 ? 'passed' : secondsCell(secondsToRetention)
}

const MAX_ATTEMPTS = 10
const PAUSE_MS = 300

/** Sends a request to the group's coordinator, waiting if the coordinator is still loading or not yet elected. */
async function fetchGroup<T>(endpoints: readonly HttpEndpoint[], name: string, what: string): Promise<T> {
  const path = groupPath(name) + what
  for (let tries = 1; ; tries++) {
    try {
      return await fetchFromCoordinator<T>(endpoints, path)
    } catch (error) {
      const waits = error instanceof HttpRejection && /^COORDINATOR_|^NOT_COORDINATOR/.test(error.error)
      if (!waits || tries === MAX_ATTEMPTS) throw error
      await sleep(PAUSE_MS)
    }
  }
}

async function fetchFromCoordinator<T>(endpoints: readonly HttpEndpoint[], path: string): Promise<T> {
  let failure: unknown = new MillraceError('UNREACHABLE', 'The cluster has no running brokers.')
  for (const endpoint of endpoints) {
    try {
      return await getJson<T>(endpoint, path)
    } catch (error) {
      failure = error
      if (!(error instanceof HttpRejection) || error.coordinator === null) continue
      // Prefer an address that we have already used. The reported address may be reachable only from other nodes.
      const { coordinator } = error
      const known = endpoints.find(({ node }) => node === coordinator.node)
      return getJson<T>(known ?? { ...coordinator, access: endpoint.access }, path)
    }
  }
  throw failure
}

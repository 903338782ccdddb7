import { MillraceError } from '@millrace/base'
import type { Client } from '@millrace/client'
import { type LeadersView, leadersViews, nodeProblems } from '@millrace/diagnostics'
import {
  type GroupProgress,
  groupProgress,
  moveProgress,
  type TopicProgress,
  unlistedGroups,
} from '@millrace/migration'
import { commandProcess } from '../command-process.ts'
import { withClient } from '../connect.ts'
import { type MigrateOptions, openSource } from '../migration/clusters.ts'
import { nodeViews } from '../migration/node-views.ts'
import { note, print, printJson, printTable } from '../output.ts'
import { secondsCell } from '../times.ts'

interface StatusOptions extends MigrateOptions {
  readonly http?: string
}

interface CopyLine {
  readonly topic: string
  readonly source: string
  readonly partitions: number
  readonly state: 'copying' | 'in step' | 'stopped' | 'promoted' | 'unknown'
  readonly missing: number | null
  readonly behindSeconds: number | null
  readonly problems: readonly string[]
  readonly warnings: readonly string[]
}

interface Status {
  readonly copies: readonly CopyLine[]
  /** Null without the source. */
  readonly groups: readonly GroupProgress[] | null
  /** Those of the source and the nodes. */
  readonly problems: readonly string[]
}

/** Shows how far copies and groups are. Ends with exit code 1 if something is wrong. */
export async function status(options: StatusOptions): Promise<void> {
  await withClient(options, async (target, connection) => {
    const problems: string[] = []
    await using source = await sourceOf(options, problems)
    const topics = await moveProgress(source, target)
    const nodes = await nodeViews(target, connection, options.http)
    problems.push(...nodeProblems(nodes))
    const viewOf = leadersViews(nodes)
    const copies = topics.map((topic) => lineOf(topic, viewOf(topic.name, topic.partitions), source))
    const groups = source === null ? null : await groupProgress(source, target, topics)
    if (source !== null) problems.push(...(await unlistedGroups(source, 'at the source')))
    const found = { copies, groups, problems }
    if (problemsIn(found).length > 0) commandProcess().exitCode = 1
    if (options.json === true) printJson(found)
    else show(found)
  })
}

/** When the source is down, what the nodes know matters most. */
async function sourceOf({ from }: StatusOptions, problems: string[]): Promise<Client | null> {
  if (from === undefined) return null
  return openSource(from).catch((error: unknown) => {
    if (!(error instanceof MillraceError && error.code === 'UNREACHABLE')) throw error
    problems.push(error.message)
    return null
  })
}

function lineOf(topic: TopicProgress, leaders: LeadersView, source: Client | null): CopyLine {
  const line = { topic: topic.name, source: topic.source, partitions: topic.partitions, warnings: leaders.warnings }
  if (topic.isPromoted) return { ...line, state: 'promoted', missing: null, behindSeconds: null, problems: [] }
  const missing = source === null ? leaders.missing : topic.missing
  const problems = [...leaders.problems, ...topic.problems]
  // While producers write, some records are always on their way.
  const isInStep = problems.length === 0 && missing !== null && (topic.missing === 0 || leaders.state === 'in step')
  const state =
    leaders.state === 'stopped' ? 'stopped' : isInStep ? 'in step' : missing === null ? 'unknown' : 'copying'
  const behindSeconds = leaders.behindMs === null ? null : Math.floor(leaders.behindMs / 1_000)
  return { ...line, state, missing, behindSeconds, problems }
}

function problemsIn({ copies, groups, problems }: Status): readonly string[] {
  const ofGroups = (groups ?? []).flatMap(({ group, problem }) =>
    problem === undefined ? [] : `Group ${group}: ${problem}`,
  )
  return [...problems, ...copies.flatMap((copy) => copy.problems), ...ofGroups]
}

function show(found: Status): void {
  const { copies, groups } = found
  if (copies.length > 0)
    printTable(
      ['TOPIC', 'COPY OF', 'PARTITIONS', 'MISSING', 'BEHIND', 'STATE'],
      copies.map(({ topic, source, partitions, missing, behindSeconds, state }) => [
        topic,
        source,
        partitions,
        missing ?? '-',
        secondsCell(behindSeconds),
        state,
      ]),
    )
  if (groups !== null && groups.length > 0) {
    print('\n')
    printTable(
      ['GROUP', 'STATE'],
      groups.map(({ group, state }) => [group, state]),
    )
  }
  for (const problem of problemsIn(found)) print(`${problem}\n`)
  for (const warning of copies.flatMap(({ warnings }) => warnings)) print(`Warning: ${warning}\n`)
  note(nextStep(found))
}

function nextStep(found: Status): string {
  const states = new Set(found.copies.map(({ state }) => state))
  if (states.size === 0) return 'No topic is copied from another cluster. To begin: millrace migrate start'
  if (states.has('stopped')) return 'Delete the copies that have stopped, and begin anew: millrace migrate start'
  if (states.size === 1 && states.has('promoted'))
    return 'All copies are promoted. To compare them with the source: millrace migrate verify'
  if (problemsIn(found).length > 0) return 'Correct this first.'
  if (states.has('unknown') && found.groups === null)
    return 'Not all nodes tell how far they are. To ask the source: millrace migrate status --from kafka.properties'
  if (states.has('copying') || states.has('unknown')) return 'Wait until all copies are in step.'
  if (found.groups?.every(({ state }) => state === 'moved') === true)
    return 'Give the producers the new address, and then: millrace migrate promote'
  return 'Move the groups: stop one, wait until it is ready, and start it here. Then the producers, and: millrace migrate promote'
}

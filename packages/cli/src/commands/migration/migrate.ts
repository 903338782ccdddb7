import { pluralize, durationText, scheduleTarget, sizeText } from '@millrace/base'
import type { Client } from '@millrace/client'
import {
  type CopyEnds,
  type CopyState,
  cutOver,
  groupProgress,
  migrationState,
  failBack,
  type MovedTopic,
  planMove,
  promoteWithoutSource,
  schedulerCommand,
  settledEnds,
  startMove,
  verifyMove,
} from '@millrace/migration'
import { commandProcess } from '../../command-process.ts'
import { confirm, type ConfirmOptions } from '../../confirm.ts'
import { withClient } from '../../connect.ts'
import { type MigrateOptions, matchMirrorTopics, withClusters } from '../../migration/clusters.ts'
import { nodeViews } from '../../migration/node-views.ts'
import { note, print, printJson } from '../../output.ts'
import { WaitingLine } from '../../waiting-line.ts'

interface StartOptions extends MigrateOptions {
  readonly prefix?: string
}

interface PromoteOptions extends MigrateOptions, ConfirmOptions {
  readonly http?: string
  readonly dryRun?: boolean
  readonly ignoreAclErrors?: boolean
  readonly acceptDifferences?: readonly string[]
  readonly ignoreGroup?: readonly string[]
  readonly withoutFence?: boolean
  readonly sourceIsLost?: boolean
}

const MAX_PROBLEMS = 20
/** The time allowed for a response to travel from the source cluster to the mirror topic's leader. */
const RESPONSE_MS = 1_000

export async function plan(topics: readonly string[], options: StartOptions): Promise<void> {
  await withClusters(options, async (source, target) => {
    const found = await planMove(source, target, { topics, ...prefixOption(options) })
    const isBlocked = found.notes.some(({ kind }) => kind === 'blocks')
    if (isBlocked) commandProcess().exitCode = 1
    if (options.json === true) return printJson(found)
    const size = found.bytes === null ? 'of unknown size' : sizeText(found.bytes)
    const time = found.seconds === null ? '' : `, about ${durationText(found.seconds * 1_000)}`
    print(`${pluralize(found.topics, 'topic')}, ${pluralize(found.partitions, 'partition')}, ${size}${time}.\n`)
    for (const { kind, message, fix } of found.notes)
      print(`${kind === 'blocks' ? 'Will not work' : 'Note'}: ${message}${fix === null ? '' : ` ${fix}`}\n`)
    const prefix = options.prefix === undefined ? [] : ['--prefix', options.prefix]
    const names = topics.map((name) => (name.includes('*') ? `'${name}'` : name))
    if (!isBlocked) note(`Next: ${['millrace migrate start', ...prefix, ...names].join(' ')}`)
  })
}

export async function start(
  topics: readonly string[],
  options: StartOptions & { readonly withoutAcls?: boolean },
): Promise<void> {
  await withClusters(options, async (source, target) => {
    const withoutAcls = options.withoutAcls === true
    const started = await startMove(source, target, { topics, withoutAcls, ...prefixOption(options) })
    const { created, known, refused, leftOut } = started
    if (options.json === true) printJson(started)
    else {
      print(`${created.length} ${created.length === 1 ? 'copy' : 'copies'} created, ${known.length} there already.\n`)
      printProblems(
        'Not copied',
        refused.map(({ topic, problem }) => `${topic}: ${problem}`),
      )
    }
    if (leftOut !== undefined) note(leftOutText(leftOut))
    if (refused.length > 0) commandProcess().exitCode = 1
    else note('To check progress: millrace migrate status')
  })
}

function leftOutText(topics: readonly string[]): string {
  const more = topics.length > MAX_PROBLEMS ? ` and ${topics.length - MAX_PROBLEMS} more (see --json)` : ''
  return `Skipped: ${topics.slice(0, MAX_PROBLEMS).join(', ')}${more}. Topics that begin with __ or _confluent are copied only if a name or pattern has that prefix too.`
}

export async function verify(names: readonly string[], options: MigrateOptions): Promise<void> {
  await withClusters(options, async (source, target) => {
    const topics = await matchMirrorTopics(target, names)
    let [partitions, records, different] = [0, 0, 0]
    await withProgress(`Comparing ${pluralize(topics.length, 'topic')}`, async (onRecords) => {
      for await (const comparison of verifyMove({ source, target }, topics, { onRecords })) {
        partitions++
        records += comparison.records
        if (comparison.difference !== null) different++
        if (options.json === true) printJson(comparison)
        else if (comparison.difference !== null)
          print(`${comparison.topic}-${comparison.partition} differs: ${comparison.difference}\n`)
      }
    })
    if (different > 0) commandProcess().exitCode = 1
    if (options.json === true) return
    const result = different === 0 ? 'all are the same' : `${pluralize(different, 'partition')} not the same`
    print(`${pluralize(partitions, 'partition')} with ${pluralize(records, 'record')} compared: ${result}.\n`)
  })
}

export async function promoteTopics(names: readonly string[], options: PromoteOptions): Promise<void> {
  if (options.sourceIsLost === true) return promoteLost(names, options)
  await withClusters(options, async (source, target) => {
    const topics = await matchMirrorTopics(target, names)
    const isDryRun = options.dryRun === true
    const done = await withProgress(`Checking ${pluralize(topics.length, 'topic')}`, (onRecords) =>
      cutOver(source, target, {
        topics: topics.map(({ name }) => name),
        isDryRun,
        ignoresAclErrors: options.ignoreAclErrors === true,
        fencesSource: options.withoutFence !== true,
        acceptedTopics: options.acceptDifferences ?? [],
        ignoredGroups: options.ignoreGroup ?? [],
        onRecords,
      }),
    )
    const { problems, promoted, groups, note: left } = done
    if (options.json === true) printJson(done)
    else if (problems.length > 0) printProblems('Not promoted', problems)
    else if (isDryRun) print('Nothing blocks the promotion.\n')
    else if (promoted.length === 0) print(`${pluralize(topics.length, 'topic')} had been promoted before.\n`)
    else
      print(`Promoted ${pluralize(promoted.length, 'topic')}. ${pluralize(groups.length, 'group')} can resume here.\n`)
    if (left !== null) note(left)
    if (problems.length > 0 || done.isUnfinished === true) commandProcess().exitCode = 1
    if (problems.length > 0) return
    await warnOfGroups(source, target, isDryRun ? topics : topics.map((topic) => ({ ...topic, isPromoted: true })))
    if (!isDryRun) note('Clients can write now. To compare the copies with the source: millrace migrate verify')
  })
}

/**
 * Warns about groups whose offsets differ between the source and target clusters. Promotion stops the copying of
 * offsets, so these differences will remain. Errors are ignored, so that the promotion does not appear to have failed.
 */
async function warnOfGroups(source: Client, target: Client, topics: readonly MovedTopic[]): Promise<void> {
  const groups = await groupProgress(source, target, topics).catch(() => [])
  for (const { group, state } of groups)
    if (state === 'at the source')
      note(`Group ${group} has members at the source. What they read after the promotion is reread here.`)
    else if (state === 'further at the source')
      note(`Group ${group} is further at the source than here, so it will reprocess some records.`)
    else if (state === 'rewound')
      note(`Group ${group} lost its offsets here when a copy was recreated, so it will reprocess some records.`)
    else if (state === 'set back at the source')
      note(`Group ${group} was set back at the source, so here it would skip records. Reset its offsets here too.`)
}

/** The records that are lost when a mirror topic is promoted while its source is unavailable. */
interface Loss extends CopyEnds {
  readonly topic: string
  /** The number of source records known to be missing from the mirror topic, or null if no count is available. */
  readonly missing: number | null
  /** Records that reached the source after this time may be missing too. Null if a leader cannot tell. */
  readonly since: string | null
}

async function promoteLost(names: readonly string[], options: PromoteOptions): Promise<void> {
  await withClient(options, async (target, connection) => {
    const all = await matchMirrorTopics(target, names)
    const topics = all.filter(({ isPromoted }) => !isPromoted)
    const requestedMs = Date.now()
    const { copies } = migrationState(topics, await nodeViews(target, connection, options.http))
    const ends = await withProgress('Waiting for replication', () => settledEnds(target, topics))
    if (ends.some(({ isSettled }) => !isSettled)) commandProcess().exitCode = 1
    // Print the losses first, because promotion discards this information and the command may be interrupted.
    for (const [at, copy] of copies.entries()) {
      const loss = { topic: copy.name, ...(ends[at] as CopyEnds), ...computeLoss(copy, requestedMs) }
      if (options.json === true) printJson(loss)
      else print(lossText(loss))
    }
    if (options.dryRun === true) return
    const effects = () => (topics.length === 0 ? [] : ['Records that only the source has will never be copied.'])
    await confirm(options, { question: `Promote ${pluralize(topics.length, 'topic')} without the source?`, effects })
    const promoted = await promoteWithoutSource(
      target,
      all.map(({ name }) => name),
    )
    if (options.json === true) return
    if (promoted.length === 0) print(`${pluralize(all.length, 'topic')} had been promoted before.\n`)
    else print(`Promoted ${pluralize(promoted.length, 'topic')}.\n`)
  })
}

function computeLoss({ missing, behindMs }: CopyState, requestedMs: number): Pick<Loss, 'missing' | 'since'> {
  return { missing, since: behindMs === null ? null : new Date(requestedMs - behindMs - RESPONSE_MS).toISOString() }
}

function lossText({ topic, ends, logEnds, stableEnds, isSettled, missing, since }: Loss): string {
  const amount =
    missing === null
      ? 'the nodes do not know how much is missing'
      : `${pluralize(missing, 'record')} known to be missing, and any that the source received after ${since}`
  const aborted =
    stableEnds === undefined
      ? ''
      : `${topic}: the promotion aborts open transactions, which the source may have committed. Other records stay up to ${offsetList(ends)}, so check for duplicates if you send records again.\n`
  const text = `${topic}: ${amount}. The partitions have all records below these offsets: ${offsetList(stableEnds ?? ends)}\n${aborted}`
  if (isSettled) return text
  return `${text}${topic}: these ends are not settled. Records may still appear up to the ends of the leaders' logs: ${offsetList(logEnds)}. Start the brokers that are down, and check the offsets before you send records again.\n`
}

function offsetList(offsets: CopyEnds['ends']): string {
  return offsets.map((offset, partition) => `${partition}:${offset ?? '?'}`).join(' ')
}

export async function migrateBack(names: readonly string[], options: MigrateOptions): Promise<void> {
  await withClusters(options, async (source, target) => {
    const topics = await matchMirrorTopics(target, names)
    const done = await withProgress(`Returning ${pluralize(topics.length, 'topic')}`, (onRecords) =>
      failBack({ source, target }, topics, { onRecords }),
    )
    const { records, groups, reading, problems } = done
    if (options.json === true) printJson(done)
    else {
      print(
        `${pluralize(records, 'record')} copied back. ${pluralize(groups.length, 'group')} can resume at the source.\n`,
      )
      printProblems('Not returned', problems)
    }
    for (const group of reading) note(`Group ${group} still has members here. Stop them, and run this again.`)
    const scheduled = problems.length > 0 ? [] : topics.flatMap((topic) => scheduleTarget(topic.source) ?? [])
    for (const topic of scheduled)
      note(
        `If you have stopped the scheduler of the source, start it again. On Millrace: ${schedulerCommand(topic, 'true')}`,
      )
    // `reading` lists the groups that still consume from this cluster. They make the command fail only if some topic
    // was never promoted. If all topics were promoted, such groups are expected, because consumers move back to the
    // source cluster after the producers do.
    const isIncomplete = reading.length > 0 && topics.some(({ isPromoted }) => !isPromoted)
    if (problems.length > 0 || isIncomplete) commandProcess().exitCode = 1
  })
}

async function withProgress<T>(text: string, work: (onRecords: (records: number) => void) => Promise<T>): Promise<T> {
  const waiting = new WaitingLine(text)
  let all = 0
  try {
    return await work((records) => (waiting.state = pluralize((all += records), 'record')))
  } finally {
    waiting.end()
  }
}

function printProblems(title: string, problems: readonly string[]): void {
  for (const problem of problems.slice(0, MAX_PROBLEMS)) print(`${title}: ${problem}\n`)
  if (problems.length > MAX_PROBLEMS) print(`And ${problems.length - MAX_PROBLEMS} more. To see all: --json\n`)
}

function prefixOption({ prefix }: StartOptions): { readonly prefix?: string } {
  return prefix === undefined ? {} : { prefix }
}

import { MillraceError } from '@millrace/base'
import type { Client } from '@millrace/client'
import {
  checkAccess,
  findUncopied,
  groupProgress,
  type MigrationState,
  migrationState,
  movedTopics,
  moveProgress,
  nextStep,
  listProblems,
  unlistedGroups,
  type CopyState,
} from '@millrace/migration'
import { commandProcess } from '../../command-process.ts'
import { withClient } from '../../connect.ts'
import { type MigrateOptions, openSource } from '../../migration/clusters.ts'
import { nodeViews } from '../../migration/node-views.ts'
import { note, print, printJson } from '../../output.ts'
import { printTable } from '../../tables.ts'
import { secondsCell } from '../../times.ts'

interface StatusOptions extends MigrateOptions {
  readonly http?: string
}

/** Shows the migration progress of mirror topics and groups. Exits with 1 if there is a problem. */
export async function status(options: StatusOptions): Promise<void> {
  await withClient(options, async (target, connection) => {
    const problems: string[] = []
    await using source = await tryOpenSource(options, problems)
    const topics = await (source === null ? movedTopics(target) : moveProgress(source, target))
    const { copies, problems: ofNodes } = migrationState(topics, await nodeViews(target, connection, options.http))
    problems.push(...ofNodes)
    const groups = source === null ? null : await groupProgress(source, target, topics)
    if (source !== null) problems.push(...(await unlistedGroups(source, 'at the source')))
    const copied = topics.filter(({ isPromoted }) => !isPromoted)
    if (source !== null && copied.length > 0)
      problems.push(
        ...(await findUncopied(source, target, copied)),
        ...(await checkAccess({ source, target })).flatMap((finding) =>
          finding.blocksPromotion ? finding.message : [],
        ),
      )
    const found = { copies, groups, problems }
    if (listProblems(found).length > 0) commandProcess().exitCode = 1
    if (options.json === true) printJson({ ...found, copies: copies.map(formatLine) })
    else show(found)
  })
}

/**
 * Connects to the source cluster, or records a problem and returns null. The status must still be shown when the source
 * is down.
 */
async function tryOpenSource({ from }: StatusOptions, problems: string[]): Promise<Client | null> {
  if (from === undefined) return null
  return openSource(from).catch((error: unknown) => {
    if (!(error instanceof MillraceError && ['UNREACHABLE', 'REQUEST_REFUSED'].includes(error.code))) throw error
    problems.push(error.message)
    return null
  })
}

function formatLine({ name, behindMs, ...copy }: CopyState) {
  return { topic: name, ...copy, behindSeconds: behindMs === null ? null : Math.floor(behindMs / 1_000) }
}

function show(found: MigrationState): void {
  const { copies, groups } = found
  if (copies.length === 0) note('No topic is copied from another cluster.')
  else
    printTable(
      ['TOPIC', 'COPY OF', 'PARTITIONS', 'MISSING', 'BEHIND', 'STATE'],
      copies
        .map(formatLine)
        .map(({ topic, source, partitions, missing, behindSeconds, state }) => [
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
  for (const problem of listProblems(found)) print(`${problem}\n`)
  for (const warning of copies.flatMap(({ warnings }) => warnings)) print(`Warning: ${warning}\n`)
  note(nextStep(found))
}

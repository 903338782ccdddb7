import { listText, MillraceError, pluralize } from '@millrace/base'
import { type Admin, type GroupListing, retryTopic } from '@millrace/client'
import { confirm, type ConfirmOptions, orUnknown } from '../../confirm.ts'
import { type ClusterOptions, withClient } from '../../connect.ts'
import { UsageError } from '../../failure.ts'
import { print, printError, printJson, displayName } from '../../output.ts'
import { kafkaLines } from '../../tables.ts'

const STATES = ['Stable', 'Empty', 'PreparingRebalance', 'CompletingRebalance', 'Assigning', 'Reconciling', 'Dead']
const TYPES = ['Classic', 'Consumer', 'Share', 'Streams']

interface ListOptions extends ClusterOptions {
  /** `true` shows the state column. A string lists only the groups in those states. */
  readonly state?: true | string
  readonly type?: true | string
  readonly others?: boolean
}

/** Lists groups, optionally with their types and states. Non-consumer groups are listed only with `--others`. */
export async function listGroups(options: ListOptions): Promise<void> {
  const states = parseChoices('--state', options.state, STATES)
  const types = parseChoices('--type', options.type, TYPES)
  await withClient(options, async ({ admin }) => {
    const groups = (await admin.groups.list()).filter(
      (group) =>
        (options.others === true || isConsumerGroup(group)) &&
        (states === null || states.has(group.state)) &&
        (types === null || types.has(displayType(group))),
    )
    if (options.json === true) for (const { groupId, ...group } of groups) printJson({ group: groupId, ...group })
    else if (groups.length === 0) printError('No groups were found.\n')
    else print(`${formatGroups(groups, options).join('\n')}\n`)
  })
}

function formatGroups(groups: readonly GroupListing[], { state, type }: ListOptions): readonly string[] {
  const names = groups.map(({ groupId }) => groupId)
  if (state === undefined && type === undefined) return names.map(displayName)
  const columns = [{ title: 'GROUP', width: Math.max(15, ...names.map((name) => name.length)) + 10 }]
  if (type !== undefined) columns.push({ title: 'TYPE', width: 20 })
  if (state !== undefined) columns.push({ title: 'STATE', width: 20 })
  const rows = groups.map((group) => [
    group.groupId,
    ...(type === undefined ? [] : [displayType(group)]),
    ...(state === undefined ? [] : [group.state]),
  ])
  return kafkaLines(columns, rows)
}

function displayType({ type, protocolType }: GroupListing): string {
  if (protocolType === 'streams') return 'Streams'
  return `${type.slice(0, 1).toUpperCase()}${type.slice(1)}`
}

/**
 * Whether a group is a consumer group, a share group or a streams application. The empty protocol type also counts: it
 * belongs to groups that only store committed offsets.
 */
export function isConsumerGroup({ protocolType }: { readonly protocolType: string }): boolean {
  return ['consumer', 'share', 'streams', ''].includes(protocolType)
}

/** Parses a list such as `stable,empty`; null means all. */
function parseChoices(option: string, given: true | string | undefined, known: readonly string[]): Set<string> | null {
  if (given === undefined || given === true) return null
  const names = given.split(',').map((name) => name.trim().toLowerCase())
  const found = names.map((name) => known.find((choice) => choice.toLowerCase() === name))
  const unknown = names[found.indexOf(undefined)]
  if (unknown !== undefined) throw new UsageError(`${option}: "${unknown}" is unknown`, `Use ${known.join(', ')}.`)
  return new Set(found as string[])
}

/** Deletes the groups. If one deletion fails, the rest still proceed and the command then fails. */
export async function deleteGroups(names: readonly string[], options: ClusterOptions & ConfirmOptions): Promise<void> {
  const groupIds = [...new Set(names)]
  await withClient(options, async ({ admin }) => {
    const effects = () => orUnknown('Their offsets', deletionEffects(admin, groupIds))
    if (!(await confirm(options, { question: `Delete ${pluralize(groupIds.length, 'group')}?`, effects }))) return
    const failures = await Promise.all(
      groupIds.map((groupId) =>
        admin.groups.delete(groupId).then(
          () => null,
          (error: Error) => error,
        ),
      ),
    )
    const deleted = groupIds.filter((_, at) => failures[at] === null)
    if (options.json === true)
      for (const [at, group] of groupIds.entries())
        printJson({ group, deleted: failures[at] === null, error: failures[at]?.message ?? null })
    else if (deleted.length > 0)
      print(
        `Deletion of requested consumer groups (${deleted.map((name) => `'${displayName(name)}'`).join(', ')}) was successful.\n`,
      )
    const failed = failures.filter((failure) => failure !== null)
    const [first] = failed as readonly (Error & { readonly fix?: string | null })[]
    if (failed.length === 1) throw first
    if (first !== undefined)
      throw new MillraceError('REQUEST_REFUSED', failed.map(({ message }) => displayName(message)).join('\n'), {
        cause: first,
        fix: first.fix ?? 'Check the logs of the brokers.',
      })
  })
}

/** Makes a group forget a topic that it no longer reads. */
export async function deleteOffsets(
  group: string,
  options: ClusterOptions & ConfirmOptions & { readonly topic: string },
): Promise<void> {
  const { topic } = options
  await withClient(options, async ({ admin }) => {
    const isShare = (await admin.groups.describe([group]))[0]?.type === 'share'
    const all = await (isShare ? admin.shareGroups : admin.groups).offsets(group)
    const offsets = all.filter((offset) => offset.topic === topic).map(({ partition }) => ({ topic, partition }))
    if (offsets.length === 0)
      throw new UsageError(`Group ${group} has no offsets in topic ${topic}.`, 'List the groups: millrace group list')
    const effect = `Group ${group} will lose its offsets in ${topic}. If it reads the topic again, it will repeat or skip records.`
    if (!(await confirm(options, { question: 'Delete these offsets?', effects: () => [effect] }))) return
    await (isShare ? admin.shareGroups.deleteOffsets(group, [topic]) : admin.groups.deleteOffsets(group, offsets))
    if (options.json === true) printJson({ group, topic, partitions: offsets.map(({ partition }) => partition) })
    else print(`Deleted the offsets of group ${displayName(group)} in topic ${topic}.\n`)
  })
}

async function deletionEffects(admin: Admin, groupIds: readonly string[]): Promise<readonly string[]> {
  const groups = await admin.groups.describe(groupIds)
  return Promise.all(
    groups.map(async ({ groupId, type, state, members }) => {
      if (state === 'Dead') return `Group ${groupId} does not exist.`
      if (members.length > 0)
        return `Group ${groupId} has ${pluralize(members.length, 'member')}, so it cannot be deleted.`
      const offsets = await (type === 'share' ? admin.shareGroups : admin.groups).offsets(groupId)
      const topics = [...new Set(offsets.map(({ topic }) => topic))]
      if (topics.length === 0) return `Group ${groupId} has no offsets.`
      const retries = topics.includes(retryTopic(groupId))
        ? ' Its retry topic will be deleted, with any waiting retries.'
        : ''
      return `Group ${groupId} will lose its offsets in ${listText(topics)}. If it starts again, it will repeat or skip records.${retries}`
    }),
  )
}

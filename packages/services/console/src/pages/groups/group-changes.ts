import { createHash } from 'node:crypto'
import { pluralize } from '@millrace/base'
import type { GroupAdmin, PartitionLag, ShareGroupAdmin, TopicPartition } from '@millrace/client'
import { buildUrl, type Change, type ChangeRequest, PageError } from '../page.ts'
import { partitionLabel } from './group-reading.ts'
import { memberHost, memberName } from './members.ts'
import { decodePlan } from './reset-plan.ts'

const RELOAD_FIX = 'Nothing was changed. Go back to the group to see its current offsets.'

/** Resets an empty group's offsets according to the plan that the user previewed. */
export const moveGroup: Change = {
  path: '/groups/:group/offsets',
  make: async (request) => {
    const { params, form } = request
    const name = params['group'] ?? ''
    const plan = decodePlan(form['plan'] ?? '')
    if (plan === null) throw new PageError(400, 'The form has no offsets.', 'Reload the group page.')
    const groups = await offsetsOfEmpty(request, name)
    const committed = await groups.offsets(name)
    const now = new Map(committed.map((commit) => [partitionLabel(commit), commit.offset]))
    const other = plan.find((move) => now.get(partitionLabel(move)) !== move.from)
    if (other !== undefined)
      throw new PageError(
        409,
        `Group ${name} is no longer at offset ${other.from} of partition ${other.partition} of ${other.topic}.`,
        RELOAD_FIX,
      )
    const offsets = plan.map(({ topic, partition, to: offset }) => ({ topic, partition, offset }))
    await refuseOutdated(request, offsets)
    await groups.alterOffsets(name, offsets)
    const message = `The offsets of ${name} were reset in ${pluralize(plan.length, 'partition')}. Its consumers resume from there.`
    return { message, to: buildUrl(['groups', name]) }
  },
}

/** Deletes a group without members. */
export const deleteGroup: Change = {
  path: '/groups/:group/delete',
  make: async (request) => {
    const { params, form, visitor } = request
    const name = params['group'] ?? ''
    const committed = await (await offsetsOfEmpty(request, name)).offsets(name)
    const { seen } = form
    if (String(committed.length) !== form['offsets'] || (seen !== undefined && seen !== offsetsDigest(committed)))
      throw new PageError(409, `The offsets of group ${name} have changed.`, RELOAD_FIX)
    await visitor.client.admin.groups.delete(name)
    return { message: `Group ${name} was deleted.`, to: '/groups' }
  },
}

/** Hashes the committed offsets, so that a form can detect whether they have changed. */
export function offsetsDigest(partitions: readonly Pick<PartitionLag, 'topic' | 'partition' | 'offset'>[]): string {
  const topicPartitions = partitions.flatMap((entry) =>
    entry.offset === null ? [] : `${partitionLabel(entry)}:${entry.offset}`,
  )
  return createHash('sha256').update(topicPartitions.toSorted().join()).digest('hex')
}

/**
 * Rejects if, since the preview, a topic was recreated or a target offset fell below the log start offset. Many
 * consumers would react to such an out-of-range offset by jumping to the end of the partition.
 */
async function refuseOutdated(
  { visitor, form }: ChangeRequest,
  offsets: readonly (TopicPartition & { readonly offset: number })[],
): Promise<void> {
  const { admin } = visitor.client
  const [topics, starts] = await Promise.all([
    admin.describeTopics([...new Set(offsets.map(({ topic }) => topic))]),
    admin.partitionOffsets(offsets, 'earliest'),
  ])
  const seen = form['topics']?.split(',')
  const other = topics.find(({ topicId }) => seen?.includes(topicId) === false)
  if (other !== undefined)
    throw new PageError(409, `Topic ${other.name} was recreated since you opened the page.`, RELOAD_FIX)
  for (const [at, { topic, partition, offset }] of offsets.entries()) {
    const start = starts[at] ?? 0
    if (offset < start)
      throw new PageError(409, `Partition ${partition} of ${topic} begins at offset ${start} now.`, RELOAD_FIX)
  }
}

/** Returns the admin API for this type of group. Rejects if the group has members. */
async function offsetsOfEmpty({ visitor }: ChangeRequest, name: string): Promise<GroupAdmin | ShareGroupAdmin> {
  const { groups, shareGroups } = visitor.client.admin
  const [group] = await groups.describe([name])
  if (group === undefined || group.state === 'Dead') throw new PageError(404, `Group ${name} no longer exists.`)
  const [first] = group.members
  if (first !== undefined)
    throw new PageError(
      409,
      `Group ${name} has ${pluralize(group.members.length, 'member')}, such as ${memberName(first, group.members)} on ${memberHost(first)}.`,
      'Stop its consumers, then try again.',
    )
  return group.type === 'share' ? shareGroups : groups
}

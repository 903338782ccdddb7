import type { Client } from '@millrace/client'
import type { GroupModel } from './group-model.ts'
import { type Job, mayBeGone } from './jobs.ts'
import { DEAD_LETTERS, GROUP } from './plan.ts'
import type { QueueContext } from './context.ts'

/**
 * Checks that every record that was rejected or reached the delivery limit has a dead letter, and that no accepted
 * record has one.
 */
export async function checkDeadLetters(context: QueueContext, model: GroupModel, client: Client): Promise<void> {
  const { plan, jobs, fail } = context
  const letters = new Map<Job, number>()
  for await (const { value, headers } of client.consumer({ assign: [{ topic: DEAD_LETTERS }], until: 'end' })) {
    const header = (name: string): string =>
      Buffer.from(headers.find(({ key }) => key === `__dlq.errors.${name}`)?.value ?? []).toString()
    const name = `${header('topic')}-${header('partition')}@${header('offset')}`
    const job = jobs.all.find(({ log, offset }) => `${log.name}@${offset}` === name)
    if (header('group') !== GROUP) fail('dead-letters', `the dead letter of ${name} names the group ${header('group')}`)
    // Skip unknown offsets. The writer does not learn a record's offset if the Produce response is lost.
    if (job === undefined) continue
    if (model.isAccepted(job)) fail('dead-letters', `${name} was accepted, and has a dead letter`)
    const copied = jobs.of(value)
    if (copied !== undefined ? copied !== job : plan.deadLetters === 'copies' && !mayBeGone(job))
      fail('dead-letters', `the dead letter of ${name} lacks the value of that record`)
    letters.set(job, (letters.get(job) ?? 0) + 1)
    context.count('dead letter of a share group')
  }
  for (const [job, owed] of model.owed)
    if ((letters.get(job) ?? 0) < owed)
      fail(
        'dead-letters',
        `${job.log.name}@${job.offset} was rejected or exhausted ${owed} times, and has ${letters.get(job) ?? 0} dead letters`,
      )
}

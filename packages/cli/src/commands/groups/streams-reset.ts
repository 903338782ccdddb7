import { listText, pluralize } from '@millrace/base'
import type { Admin } from '@millrace/client'
import { planReset, resetApplication, type ResetPlan } from '@millrace/streams'
import { confirm, type ConfirmOptions, orUnknown } from '../../confirm.ts'
import { type ClusterOptions, withClient } from '../../connect.ts'
import { printResult } from '../../output.ts'

/** Deletes the state and the offsets of a streams application, so that it starts over. */
export async function resetStreams(application: string, options: ClusterOptions & ConfirmOptions): Promise<void> {
  await withClient(options, async (client) => {
    const plan = await planReset(client, application)
    const effects = () => describeEffects(client.admin, plan)
    if (!(await confirm(options, { question: `Reset ${application}?`, effects }))) return
    await resetApplication(client, plan)
    const { topics: deleted, kept } = plan
    const done = `Reset ${application}: deleted its group and ${pluralize(deleted.length, 'internal topic')}.`
    printResult(options, { application, deleted, kept }, [done, ...describeKept(plan)].join('\n'))
  })
}

async function describeEffects(admin: Admin, plan: ResetPlan): Promise<string[]> {
  const { application, topics, inputs, outputs } = plan
  return [
    `${application} will lose all its state and offsets. Its group and these topics will be deleted:`,
    ...topics.map((topic) => `  ${topic}`),
    ...(inputs.length === 0 ? [] : [`At its next start, it will read ${listText(inputs)} again.`]),
    ...(await orUnknown('The first offsets of its inputs', describeGaps(admin, inputs))),
    ...(outputs.length === 0 ? [] : [`Its results stay in ${listText(outputs)}, and will be written there again.`]),
    ...describeKept(plan),
  ]
}

async function describeGaps(admin: Admin, inputs: readonly string[]): Promise<string[]> {
  const firsts = await Promise.all(inputs.map((topic) => admin.topicOffsets(topic, 'earliest')))
  return inputs.flatMap((topic, at) => {
    if (firsts[at]?.some(Boolean) === true)
      return `${topic} no longer has its oldest records, so the state from these cannot be computed again. Start with the option from: a worker refuses to replace complete results with incomplete ones.`
    return firsts[at]?.includes(null) === true ? `It is unknown whether ${topic} still has its oldest records.` : []
  })
}

function describeKept({ kept }: ResetPlan): string[] {
  if (kept.length === 0) return []
  return [`These topics are kept, because they hold late records or may belong to others: ${kept.join(', ')}.`]
}

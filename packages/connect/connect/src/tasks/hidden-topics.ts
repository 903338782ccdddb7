// Detects topics that ACLs hide from a sink's `topics.regex`. Brokers do not list topics that the user may not
// describe, so those topics look deleted.
import type { Admin } from '@millrace/client'
import { grantCommand } from '@millrace/client/internal'
import type { TaskContext } from '../connector.ts'
import { pause } from '../pause.ts'
import { denialFor } from '../topics.ts'

export interface HiddenTopicsDeps {
  readonly admin: Admin
  readonly pattern: RegExp
  /** The topics that the connector has read. */
  readonly used: () => readonly string[]
  readonly context: Pick<TaskContext<unknown>, 'log' | 'signal' | 'status'>
  readonly intervalMs: number
}

/**
 * Watches for topics that ACLs hide from a sink's pattern, and reports them in the log and the task status. The task
 * keeps running, because the ACL may have been removed on purpose. Runs until the task stops, and never rejects.
 */
export async function watchHiddenTopics(deps: HiddenTopicsDeps): Promise<void> {
  const { log, signal, status } = deps.context
  let reported: string | null = null
  while (!signal.aborted) {
    // Ignore errors here, because the consumer already reports an unresponsive cluster.
    const problem: string | null = await findHidden(deps).catch(() => reported)
    if (problem !== reported) {
      if (problem !== null) log.warn({ problem }, 'ACLs hide topics from topics.regex')
      status(problem ?? 'reading all topics that match topics.regex')
      reported = problem
    }
    await pause(deps.intervalMs, { signal })
  }
}

async function findHidden({ admin, pattern, used }: HiddenTopicsDeps): Promise<string | null> {
  const visible = new Set((await admin.listTopics()).map(({ name }) => name).filter((name) => pattern.test(name)))
  for (const topic of used().filter((name) => pattern.test(name) && !visible.has(name))) {
    const denial = await denialFor(admin, topic)
    if (denial !== null) return denial.needing('read').message
  }
  if (visible.size > 0) return null
  // Probe the ACLs by describing a topic named after the start of the pattern, such as `orders-` for `orders-.*`. That
  // topic need not exist, because brokers check the ACLs for any name.
  const start = /^(?:\^|\(\?:)*((?:[\w-]|\\\.)*)/.exec(pattern.source)?.[1]?.replaceAll('\\', '')
  const denial = await denialFor(admin, start || 'any-topic')
  if (denial === null) return null
  const command = grantCommand(denial.principal, { resourceType: 'topic', resourceName: 'TOPIC', operation: 'read' })
  return `topics.regex matches no topic that ${denial.principal ?? 'this user'} may describe. If there is one, grant it with: ${command}`
}

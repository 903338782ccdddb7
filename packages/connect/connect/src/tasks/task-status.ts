import type { Logger } from '@millrace/base'
import type { TaskContext } from '../connector.ts'

/** The number of warnings that a status shows. The log has all of them. */
const MAX_WARNINGS = 5

/** Combines a task's current activity and its lasting warnings into one status text. */
export function taskStatus(report: (text: string) => void, log: Logger): Pick<TaskContext<unknown>, 'status' | 'warn'> {
  const warnings = new Set<string>()
  let activity = ''
  const status = (text: string): void => {
    activity = text
    const shown = Array.from(warnings.values().take(MAX_WARNINGS), (warning) => `warning: ${warning}`)
    const more = warnings.size > MAX_WARNINGS ? `the log has ${warnings.size - MAX_WARNINGS} more` : ''
    report([activity, ...shown, more].filter((part) => part !== '').join('; '))
  }
  const warn = (warning: string): void => {
    if (warnings.has(warning)) return
    warnings.add(warning)
    log.warn({ warning }, 'task has a warning')
    status(activity)
  }
  return { status, warn }
}

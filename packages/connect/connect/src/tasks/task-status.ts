import type { Logger } from '@millrace/base'
import type { TaskContext } from '../connector.ts'

/** The number of warnings that a status shows. The log has all of them. */
const MAX_WARNINGS = 5

/** Combines a task's current activity and its lasting warnings into one status text. */
export function taskStatus(report: (text: string) => void, log: Logger): Pick<TaskContext<unknown>, 'status' | 'warn'> {
  const shown: string[] = []
  let activity = ''
  let hidden = 0
  const status = (text: string): void => {
    activity = text
    const more = hidden > 0 ? `the log has ${hidden} more` : ''
    report([activity, ...shown, more].filter((part) => part !== '').join('; '))
  }
  const warn = (warning: string): void => {
    log.warn({ warning }, 'task has a warning')
    if (shown.length < MAX_WARNINGS) shown.push(`warning: ${warning}`)
    else hidden++
    status(activity)
  }
  return { status, warn }
}

import { commandText, ErrorCode, html, type Markup } from '@millrace/base'
import { BatchError, KafkaError } from '@millrace/client'
import { isFailure } from '../failures.ts'
import type { PageRequest } from '../page.ts'

const RIGHTS = {
  read: 'read the messages of',
  'describe-configs': 'see the settings of',
} as const

/** Stands where a tab cannot show what it is for, and names a missing right and who can give it. Throws what is a fault of the console. */
export function problemNote(problem: unknown, right: keyof typeof RIGHTS, { params, visitor }: PageRequest): Markup {
  const error = problem instanceof BatchError ? problem.cause : problem
  if (!isFailure(error)) throw error
  const topic = params['topic'] ?? ''
  if (!(error instanceof KafkaError) || error.code !== ErrorCode.TOPIC_AUTHORIZATION_FAILED)
    return html`<p class="note err" role="alert">${error.message} ${error.fix}</p>`
  const user = visitor.name === null ? 'NAME' : commandText(visitor.name)
  return html`<p class="note" role="alert">
    You may not ${RIGHTS[right]} ${topic}. Somebody who may change the rules of the cluster can allow it:
    <code>millrace acl add --topic ${commandText(topic)} --user ${user} --allow ${right}</code>
  </p>`
}

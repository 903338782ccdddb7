import { ErrorCode, html, type Markup, optionText } from '@millrace/base'
import { BatchError, KafkaError } from '@millrace/client'
import { isFailure } from '../failures.ts'
import type { PageRequest } from '../page.ts'

const OPERATIONS = {
  read: 'read the messages of',
  'describe-configs': 'view the configuration of',
} as const

/**
 * Renders an error in place of a tab's content, such as a missing permission and how to grant it. Unexpected errors
 * indicate a bug in the console, and are rethrown.
 */
export function problemNote(
  problem: unknown,
  operation: keyof typeof OPERATIONS,
  { params, visitor }: PageRequest,
): Markup {
  const error = problem instanceof BatchError ? problem.cause : problem
  if (!isFailure(error)) throw error
  const topic = params['topic'] ?? ''
  if (!(error instanceof KafkaError) || error.code !== ErrorCode.TOPIC_AUTHORIZATION_FAILED)
    return html`<p class="note err" role="alert">${error.message} ${error.fix}</p>`
  const user = optionText('user', visitor.name ?? 'NAME')
  return html`<p class="note" role="alert">
    You may not ${OPERATIONS[operation]} ${topic}. An administrator can grant access:
    <code>millrace acl add ${optionText('topic', topic)} ${user} --allow ${operation}</code>
  </p>`
}

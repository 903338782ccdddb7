import type { TopicState } from '@millrace/diagnostics'
import { type ChangeRequest, PageError } from '../page.ts'
import { resolveTopic } from './topic-frame.ts'

/** Returns the topic that a form was filled in for. Rejects if the topic has been recreated since. */
export async function sameTopic(request: ChangeRequest): Promise<TopicState> {
  const { form, params, visitor } = request
  const name = params['topic'] ?? ''
  const { topicId } = await visitor.client.admin.describeTopic(name)
  if (topicId !== form['id'])
    throw new PageError(
      409,
      `Topic ${name} was recreated since you opened the page.`,
      'Nothing was changed. Look at the new topic first.',
    )
  // Use the current ID, because the snapshot may still have an earlier topic with this name.
  return { ...(await resolveTopic(request)), id: topicId }
}

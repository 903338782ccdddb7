import type { TopicState } from '@millrace/diagnostics'
import { type ChangeRequest, PageError } from '../page.ts'
import { resolveTopic } from './topic-frame.ts'

/** The topic that a form was filled in for. Another one can have its name now: then nothing is changed. */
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
  // The snapshot may still have the one before.
  return { ...(await resolveTopic(request)), id: topicId }
}

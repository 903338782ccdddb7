import {
  commandText,
  pluralize,
  countText,
  ErrorCode,
  html,
  type Markup,
  scheduleTopic,
  sizeText,
} from '@millrace/base'
import { KafkaError } from '@millrace/client'
import type { TopicState } from '@millrace/diagnostics'
import { changePanel } from '../../change-panel.ts'
import {
  buildUrl,
  type Change,
  type ChangeResult,
  type ChangeRequest,
  type PageRequest,
  PageError,
} from '../../page.ts'
import { countRecords } from '../record-count.ts'
import { sumRemoteBytes } from '../remote-size.ts'
import { sameTopic } from '../same-topic.ts'

const MAX_GROUPS = 5

/** Shows what is lost with a topic. Its name must be typed. */
export function deletionPanel(topic: TopicState, { visitor, snapshot }: PageRequest): Markup {
  const { name, id, bytesOnDisks, groups, isInternal } = topic
  const records = countRecords(topic)
  const remoteBytes = sumRemoteBytes(topic)
  const remote = remoteBytes === null ? '' : ` and ${sizeText(remoteBytes)} in tiered storage`
  const size = bytesOnDisks === null ? '' : `, ${sizeText(bytesOnDisks)} on disk${remote},`
  const readers = [...groups.slice(0, MAX_GROUPS), ...(groups.length > MAX_GROUPS ? ['others'] : [])].join(', ')
  return changePanel(
    {
      title: `Delete topic ${name}`,
      effect: html`Its ${records === null ? 'records' : pluralize(records, 'record')}${size} are deleted and cannot be
      recovered.
      ${snapshot.topics.get(scheduleTopic(name))?.isInternal === true && 'So are the records that are scheduled for it.'}
      ${groups.length > 0 && `${countText(groups.length)} ${groups.length === 1 ? 'group reads' : 'groups read'} it: ${readers}.`}`,
      command: `millrace topic delete ${commandText(name)}`,
      refusal: isInternal ? 'Not possible here: this is an internal topic.' : null,
      action: {
        address: buildUrl(['topics', name, 'delete']),
        text: 'Delete topic',
        fields: { id },
        asks: html`<div class="bar">
          <label for="name">Type the topic name to confirm</label>
          <input id="name" name="name" class="grow mono" autocomplete="off" required autofocus />
        </div>`,
      },
      cancel: buildUrl(['topics', name, 'partitions']),
    },
    visitor,
  )
}

export const deleteTopic: Change = { path: '/topics/:topic/delete', make: remove }

async function remove(request: ChangeRequest): Promise<ChangeResult> {
  const { name, id, isInternal } = await sameTopic(request)
  const { form, visitor } = request
  if (isInternal) throw new PageError(409, `${name} is an internal topic.`)
  if (form['name']?.trim() !== name)
    throw new PageError(
      409,
      `The name that you typed is not ${name}, so the topic was not deleted.`,
      'Go back and type it again.',
    )
  const { admin } = visitor.client
  // By its id, because a new topic could get the name at this moment. Old brokers only know names.
  await admin.deleteTopic({ topicId: id }).catch((error: unknown) => {
    if (!(error instanceof KafkaError) || error.code !== ErrorCode.UNSUPPORTED_VERSION) throw error
    return admin.deleteTopic(name)
  })
  return { message: `Deleted topic ${name}. It disappears from lists within 10 seconds.`, to: '/topics' }
}

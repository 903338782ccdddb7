import { EventEmitter, once } from 'node:events'
import { ErrorCode, html, type Markup, namedCommand, pluralize, scheduleTopic } from '@millrace/base'
import { type DeletionReport, KafkaError } from '@millrace/client'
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
import { startJob } from '../../restore-points/topic-job.ts'
import { undeleteUrl } from '../../restore-points/undelete.ts'
import { countRecords } from '../record-count.ts'
import { sumRemoteBytes } from '../remote-size.ts'
import { sameTopic } from '../live-topic.ts'
import { deletionRefusal, isWritten, usersText } from './deletion-limits.ts'

/** Shows what deleting a topic would lose. The user must type its name to confirm. */
export function deletionPanel(topic: TopicState, { visitor, snapshot, query }: PageRequest): Markup {
  const { name, id } = topic
  const skipsPoint = query['point'] === 'skip'
  const records = countRecords(topic)
  const remote = sumRemoteBytes(topic) === null ? '' : ', also those in tiered storage'
  // If the preview says that producers are writing, more records are no surprise.
  const expected = records !== null && !isWritten(topic) && { records }
  return changePanel(
    {
      title: `Delete topic ${name}`,
      effect: html`It is deleted with its ${records === null ? 'records' : pluralize(records, 'record')}${remote}.
      ${snapshot.topics.get(scheduleTopic(name))?.isInternal === true && 'So are the records that are scheduled for it.'}
      ${usersText(topic)} ${recoveryText(snapshot, { skipsPoint })}`,
      command: namedCommand('topic delete', name, skipsPoint ? '--skip-backup' : ''),
      refusal: deletionRefusal(topic),
      action: {
        address: buildUrl(['topics', name, 'delete']),
        text: 'Delete topic',
        fields: { id, ...expected, ...(skipsPoint && { point: 'skip' }) },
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

function recoveryText({ backup }: PageRequest['snapshot'], { skipsPoint }: { readonly skipsPoint: boolean }): string {
  if (skipsPoint) return 'No restore point is taken, so records that no earlier one has cannot be recovered.'
  // A missing backup status does not prove that there is no bucket, because the status is hidden from users who may not
  // describe the cluster.
  if (backup === undefined) return 'Unless the cluster has a bucket, the records cannot be recovered.'
  return 'A restore point is taken first, from which you can undelete the topic until that point expires.'
}

export const deleteTopic: Change = { path: '/topics/:topic/delete', make: remove }

async function remove(request: ChangeRequest): Promise<ChangeResult> {
  const topic = await sameTopic(request)
  const { name, id, isInternal } = topic
  const { form, visitor } = request
  if (isInternal) throw new PageError(409, `${name} is an internal topic.`)
  if (form['name']?.trim() !== name)
    throw new PageError(
      409,
      `The name that you typed is not ${name}, so the topic was not deleted.`,
      'Go back and type it again.',
    )
  const added = (countRecords(topic) ?? 0) - Number(form['records'] ?? Infinity)
  if (added > 0)
    throw new PageError(
      409,
      `Topic ${name} has got ${pluralize(added, 'record')} since the preview, so it was not deleted.`,
      'Find out who writes to it, or preview the deletion again.',
    )
  const skipBackup = form['point'] === 'skip'
  if (!skipBackup && (await startSafeDeletion(request, { name, id }))) return { message: null, to: '/restore-points' }
  const { admin } = visitor.client
  // Delete by ID, in case the topic is being recreated right now. Fall back to the name for old brokers.
  await admin.deleteTopic({ topicId: id }, { skipBackup }).catch((error: unknown) => {
    if (!(error instanceof KafkaError) || error.code !== ErrorCode.UNSUPPORTED_VERSION) throw error
    return admin.deleteTopic(name, { skipBackup })
  })
  return { message: `Deleted topic ${name}.`, to: '/topics' }
}

/**
 * Starts a background job that takes a restore point and then deletes the topic. The job's outcome appears on the
 * restore points page. Resolves with false if the cluster has no bucket.
 */
async function startSafeDeletion(
  { visitor }: ChangeRequest,
  { name, id }: Pick<TopicState, 'name' | 'id'>,
): Promise<boolean> {
  const progress = new EventEmitter<{ progress: [string] }>()
  const onProgress = (text: string): void => void progress.emit('progress', text)
  const deletion = visitor.client.admin.backUpAndDeleteTopic(name, { topicId: id, onProgress })
  // Wait only until it is clear whether the cluster has a bucket. The first progress report proves that it does,
  // because other clusters report no progress.
  const hasBucket = await Promise.race([
    deletion.then((report) => report.hasBucket),
    once(progress, 'progress').then(() => true),
  ])
  if (hasBucket)
    startJob(visitor, { action: 'Deleting', topic: name }, (show) => {
      progress.on('progress', show)
      return deletion.then(describeDeletion)
    })
  return hasBucket
}

function describeDeletion({ name, problem }: DeletionReport): Markup {
  if (problem === null)
    return html`<p class="note" role="status">
      Deleted topic ${name} after a restore point. <a href="${undeleteUrl(name)}">Undelete…</a>
    </p>`
  const address = buildUrl(['topics', name, 'partitions'], { change: 'topic', point: 'skip' })
  return html`<p class="note err" role="alert">
    Topic ${name} was not deleted: ${problem}. <a href="${address}">Delete it without a restore point…</a>
  </p>`
}

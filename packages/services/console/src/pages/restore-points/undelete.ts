import { html, isoTime, listText, type Markup, namedCommand, sizeText, topicNameProblem } from '@millrace/base'
import type { UndeleteReport } from '@millrace/client'
import { changePanel } from '../change-panel.ts'
import { isFailure } from '../failures.ts'
import { buildUrl, type Change, PageError, type PageRequest } from '../page.ts'
import { startJob } from './topic-job.ts'

export function undeleteUrl(topic: string): string {
  return buildUrl(['restore-points'], { undelete: topic })
}

/** Shows what an undelete would bring back, from a dry run. */
export async function undeletePanel(topic: string, { visitor, signal }: PageRequest): Promise<Markup> {
  checkName(topic)
  const panel = {
    title: `Undelete topic ${topic}`,
    command: namedCommand('topic undelete', topic),
    action: { address: '/restore-points/undelete', text: 'Undelete topic', fields: { topic } },
    cancel: '/restore-points',
  }
  if (!visitor.mayChange) return changePanel(panel, visitor)
  try {
    const report = await visitor.client.admin.undeleteTopic(topic, { dryRun: true, signal })
    return changePanel({ ...panel, effect: describeReport(report) }, visitor)
  } catch (error) {
    if (!isFailure(error)) throw error
    return changePanel({ ...panel, refusal: `Not possible: ${error.message} ${error.fix ?? ''}` }, visitor)
  }
}

export const undeleteTopic: Change = {
  path: '/restore-points/undelete',
  async make({ form: { topic = '' }, visitor }) {
    checkName(topic)
    startJob(visitor, { action: 'Undeleting', topic }, async (onProgress) => {
      const report = await visitor.client.admin.undeleteTopic(topic, { onProgress })
      return html`<p class="note" role="status">
        Undeleted topic <a href="${buildUrl(['topics', topic, 'partitions'])}">${topic}</a>. ${describeReport(report)}
      </p>`
    })
    return { message: null, to: '/restore-points' }
  },
}

function checkName(topic: string): void {
  const problem = topicNameProblem(topic)
  if (problem !== null) throw new PageError(400, `The name is not valid: ${problem}.`, 'Go back and correct it.')
}

function describeReport({ pointAt, bytes, isComplete, companions, groups, notes }: UndeleteReport): Markup {
  const parts = [
    `${sizeText(bytes)} of records`,
    ...companions.map((name) => `topic ${name}`),
    ...groups.map(({ group }) => `the position of group ${group}`),
  ]
  return html`<b>${isComplete ? 'No record is missing.' : 'Records may be missing.'}</b> The restore point of
    ${isoTime(pointAt)} has ${listText(parts)}. ${notes.join(' ')}`
}

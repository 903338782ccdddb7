import { randomUUID } from 'node:crypto'
import { isoTime } from '@millrace/base'
import type { SendBackOptions, SendBackResult } from '@millrace/client'
import type { ConsoleCluster } from '../../cluster.ts'
import type { Visitor } from '../../visitors/visitor.ts'
import { VisitorJobs } from '../jobs/visitor-jobs.ts'
import { buildUrl, type Change, type ChangeRequest, type PageRequest, PageError } from '../page.ts'
import { sameTopic } from '../topic/live-topic.ts'
import { DeadLetterJob } from './job.ts'
import { parsePosition } from './positions.ts'

/** A dry run can be confirmed for this long, and the outcome of a real run is shown for this long. */
const VALID_MS = 600_000
const MAX_RUNNING = 4
const MAX_ENDED = 100

/** The dead letters that a run sends back. */
export interface Selection extends Pick<SendBackOptions, 'origin' | 'until' | 'at' | 'except' | 'overwrite'> {
  readonly cause: string
}

interface RunOptions extends Pick<SendBackOptions, 'dryRun' | 'allGroups' | 'rate' | 'endOffsets'> {
  readonly topic: string
  readonly topicId: string
  readonly selection: Selection
}

/**
 * A job that sends dead letters back, or previews doing so in a dry run. It has the permissions of the user who started
 * it.
 */
export class SendBackJob extends DeadLetterJob<SendBackResult> {
  readonly id = randomUUID()
  readonly topic: string
  readonly topicId: string
  readonly selection: Selection
  readonly by: string | null

  constructor({ client, name }: Visitor, { topic, topicId, selection, ...options }: RunOptions) {
    super((control) => client.deadLetters.sendBack(topic, { ...selection, ...options, ...control }))
    this.topic = topic
    this.topicId = topicId
    this.selection = selection
    this.by = name
  }

  get isExpired(): boolean {
    return this.ageMs > VALID_MS
  }
}

const dryRuns = new VisitorJobs<SendBackJob>({
  maxPerVisitor: 10,
  maxKept: 200,
  maxRunning: MAX_RUNNING,
  stoppedAfterMs: 60_000,
  keptMs: VALID_MS,
})

/**
 * The send-back jobs, excluding dry runs. They are stored per console, because a job can outlive the session that
 * started it.
 */
const runs = new WeakMap<ConsoleCluster, readonly SendBackJob[]>()

/** Returns the user's dry run with the given topic and ID, or null if the dry run has expired. */
export function findDryRun({ visitor }: PageRequest, topicId: string, id: string): SendBackJob | null {
  const job = dryRuns.touch(visitor, id)
  return job?.topicId === topicId && !job.isExpired ? job : null
}

/** Returns the user's running or recently finished send-back job for this topic. Dry runs do not count. */
export function findRun({ cluster, visitor }: PageRequest, topicId: string): SendBackJob | null {
  const job = runs.get(cluster)?.findLast((run) => run.topicId === topicId && run.by === visitor.name)
  return job === undefined || job.isExpired ? null : job
}

const startDryRun: Change = {
  path: '/dead-letters/:topic/dry-run',
  changesNothing: true,
  make: async (request) => {
    const { visitor, form } = request
    const selection = parseSelection(form)
    const { name: topic, id: topicId } = await sameTopic(request)
    if (!dryRuns.canStart(visitor)) throw new PageError(503, 'Too many dry runs are in progress.', 'Try again later.')
    const job = new SendBackJob(visitor, { topic, topicId, selection, dryRun: true })
    dryRuns.add(visitor, job.id, job)
    await job.awaitBriefly()
    return {
      message: null,
      to: buildUrl(['dead-letters', topic], { cause: selection.cause, open: form['at'], run: job.id }),
    }
  },
}

/**
 * Sends dead letters back. It reuses the dry run's selection and end offsets, so that only previewed records are sent.
 */
const sendBack: Change = {
  path: '/dead-letters/:topic/send-back',
  make: async (request) => {
    const { cluster, visitor, form } = request
    const rate = parseRate(form)
    const { name: topic, id: topicId } = await sameTopic(request)
    const dryRun = findDryRun(request, topicId, form['run'] ?? '')
    if (dryRun === null || dryRun.result === null)
      throw new PageError(409, 'The dry run has expired or did not complete.', 'Nothing was sent. Start a new dry run.')
    const { running = [], ended = [] } = Object.groupBy(runs.get(cluster) ?? [], ({ isRunning }) =>
      isRunning ? 'running' : 'ended',
    )
    if (running.some((other) => other.topicId === topicId))
      throw new PageError(409, `Records of ${topic} are already being sent back.`, 'Wait until that run completes.')
    if (running.length >= MAX_RUNNING) throw new PageError(503, 'Too many runs are in progress.', 'Try again later.')
    const { endOffsets, needsAllGroups, origin } = dryRun.result
    const allGroups = form['all-groups'] === 'on'
    if (needsAllGroups && !allGroups)
      throw new PageError(
        409,
        `Several groups may read ${origin}.`,
        'Nothing was sent. Confirm that all of them may receive the records again.',
      )
    const job = new SendBackJob(visitor, { topic, topicId, selection: dryRun.selection, allGroups, rate, endOffsets })
    runs.set(cluster, [...ended.slice(-MAX_ENDED), ...running, job])
    void job.ended.then(visitor.retain())
    await job.awaitBriefly()
    return { message: null, to: buildUrl(['dead-letters', topic], { cause: job.selection.cause }) }
  },
}

const stop: Change = {
  path: '/dead-letters/:topic/stop',
  make: async (request) => {
    const job = findRun(request, request.form['id'] ?? '')
    if (job === null) throw new PageError(409, 'You have no run in progress on this topic.')
    job.stop()
    return { message: null, to: buildUrl(['dead-letters', job.topic], { cause: job.selection.cause }) }
  },
}

export const DEAD_LETTER_CHANGES: readonly Change[] = [startDryRun, sendBack, stop]

function parseSelection({
  origin = '',
  cause = '',
  until = '',
  at = '',
  except = '',
  overwrite = '',
}: ChangeRequest['form']): Selection {
  if (origin === '' || !/^[\da-f]{8}$/.test(cause) || !/^\d*$/.test(until) || isoTime(Number(until)) === null)
    throw new PageError(400, 'The form does not select any dead letters.', 'Reload the page.')
  return {
    origin,
    cause,
    until: until === '' ? undefined : Number(until),
    at: at === '' ? undefined : parsePosition(at),
    except: except === '' ? undefined : except.split(',').map(parsePosition),
    overwrite: overwrite === 'on',
  }
}

function parseRate({ rate = '' }: ChangeRequest['form']): number | undefined {
  if (rate === '') return undefined
  if (/^[1-9]\d{0,8}$/.test(rate)) return Number(rate)
  throw new PageError(400, 'The rate must be a positive integer.', 'Enter records per second, or nothing for no limit.')
}

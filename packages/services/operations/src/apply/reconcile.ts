// Checks and runs the steps of a plan. No progress is stored: steps are derived from the cluster's state, so a second
// run picks up where the first stopped.
import { setTimeout as sleep } from 'node:timers/promises'
import { countText, errorMessage, MillraceError, pluralize, toChunks } from '@millrace/base'
import { BatchError, isAuthorizationError } from '@millrace/client'
import { fitToCluster } from './development.ts'
import { type Diff, diffCluster, type PlannedStep } from './diff.ts'
import type { ClusterFile } from './file/cluster-file.ts'
import { locationText } from './file/problems.ts'
import { HIDDEN, type StepRisk } from './resource.ts'
import { checkRotation } from './resources/users.ts'
import { removeLeftoverThrottle } from './resources/replicas.ts'
import { hasCode, type Target, withTarget } from './target.ts'
import type { ApplyOptions, ClusterPlan, PlannedChange, PlanOptions, Risk } from './types.ts'

/** The retry delays while waiting for the brokers' metadata to catch up with the controller's. */
const METADATA_PAUSES_MS = [20, 100, 400, 1_000, 2_000]
const VERIFY_PAUSES_MS = [...METADATA_PAUSES_MS, 4_000, 8_000, 15_000]
/** The errors that the controller returns if a plan was made from stale metadata. */
const STALE = ['TOPIC_ALREADY_EXISTS', 'UNKNOWN_TOPIC_OR_PARTITION', 'INVALID_PARTITIONS']
const CONCURRENT_COUNTS = 50

type Mode = 'plan' | 'apply'
type Batch = [PlannedStep, ...PlannedStep[]]

export function plan(given: ClusterFile, options: PlanOptions): Promise<ClusterPlan> {
  return withTarget(options, async (target) => {
    const { file, warnings } = await fitToCluster(target, given)
    return toPlan(target, await checkedDiff(target, file, 'plan'), warnings)
  })
}

export function apply(given: ClusterFile, options: ApplyOptions): Promise<ClusterPlan> {
  return withTarget(options, async (target) => {
    const { file, warnings } = await fitToCluster(target, given)
    let diff = await checkedDiff(target, file, 'apply')
    const shown = await toPlan(target, diff, warnings)
    options.onPlan?.(shown)
    requireAllowed(shown, options)
    if (options.confirm !== undefined && diff.steps.length > 0) {
      if (!(await options.confirm(shown)))
        throw new MillraceError('REQUEST_REFUSED', 'The plan was not confirmed. Nothing was changed.')
      diff = requireShown(await checkedDiff(target, file, 'apply'), diff)
    }
    await removeLeftoverThrottle(target)
    if (diff.steps.length === 0) return shown
    await runSteps(target, diff.steps)
    // Skip verification if the plan locked this user out, because the user can no longer read the result.
    if (diff.steps.at(-1)?.phase !== 'lock out') await verify(target, file)
    return shown
  })
}

async function checkedDiff(target: Target, file: ClusterFile, mode: Mode): Promise<Diff> {
  const { updateSecrets = false, rotatePasswords = [] } = target.options
  for (const user of rotatePasswords) checkRotation(user, target, file)
  for (let attempt = 0; ; attempt++) {
    const diff = await diffCluster(target, file, { updateSecrets, rotatePasswords, rewriteHidden: mode === 'apply' })
    const errors = await checkSteps(target, diff, mode)
    const pauseMs = METADATA_PAUSES_MS[attempt]
    if (pauseMs === undefined || !errors.some((error) => hasCode(error, ...STALE))) {
      diff.problems.throwIfAny()
      return diff
    }
    await sleep(pauseMs)
  }
}

/**
 * Dry-runs the steps. Their errors are added to `problems`, and also returned. When only planning, neither secrets nor
 * write permissions are required.
 */
async function checkSteps(
  target: Target,
  { steps, problems, warnings }: Diff,
  mode: Mode,
): Promise<readonly unknown[]> {
  const complete = steps.filter(({ secrets = [] }) => {
    const missing = secrets.filter((secret) => secret.read() === null)
    for (const { at, source } of missing)
      if (mode === 'apply') problems.add(at, `The secret in ${source} is missing or empty.`)
      else warnings.add(`${locationText(at)}: apply will need the secret in ${source}.`)
    return missing.length === 0
  })
  const errors: unknown[] = []
  for (const batch of toBatches(complete))
    await batch[0].operation
      .check?.(
        target,
        batch.map(({ item }) => item),
      )
      .catch((thrown: unknown) => {
        for (const [step, error] of findFailures(batch, thrown)) {
          errors.push(error)
          const message = failureText(step, error)
          const setting = [...(step.settings ?? [])].find(([key]) => message.includes(key))?.[1]
          if (mode === 'plan' && isAuthorizationError(error))
            warnings.add(
              `The cluster has not validated all changes of ${step.kind}, because this user may not make them.`,
            )
          else problems.add((setting ?? step).at, message)
        }
      })
  return errors
}

function toBatches(steps: readonly PlannedStep[]): readonly Batch[] {
  const batches: Batch[] = []
  let total = 0
  for (const step of steps) {
    const { operation, phase, weight = 1 } = step
    const last = batches.at(-1)
    total += weight
    if (last?.[0].operation === operation && last[0].phase === phase && total <= operation.batchSize) last.push(step)
    else {
      batches.push([step])
      total = weight
    }
  }
  return batches
}

function findFailures(batch: Batch, error: unknown): readonly (readonly [PlannedStep, unknown])[] {
  if (!(error instanceof BatchError) || error.outcomes.length !== batch.length) return [[batch[0], error]]
  return batch.map((step, at) => [step, error.outcomes[at]] as const).filter(([, outcome]) => outcome instanceof Error)
}

/** Describes a failed step with its secrets redacted, because a server may quote a secret that it rejected. */
function failureText({ action, name, secrets = [], storedSecrets = [] }: PlannedStep, error: unknown): string {
  const { fix } = error as { readonly fix?: string | null }
  let text = errorMessage(error)
  const values = secrets
    .flatMap((secret) => secret.read() ?? [])
    .concat(storedSecrets)
    .flatMap((value) => [value, JSON.stringify(value).slice(1, -1), encodeURIComponent(value)])
  for (const value of values.toSorted((a, b) => b.length - a.length)) text = text.replaceAll(value, HIDDEN)
  return `Cannot ${action} "${name}": ${text.replace(/(?<![.?])$/, '.')}${fix ? ` ${fix}` : ''}`
}

async function toPlan(
  target: Target,
  { clusterId, steps, extra, warnings }: Diff,
  more: readonly string[],
): Promise<ClusterPlan> {
  const toChange = async ({
    kind,
    name,
    action,
    fields = [],
    risks = [],
    at,
  }: PlannedStep): Promise<PlannedChange> => ({
    kind,
    name,
    action,
    fields,
    risks: await Promise.all(risks.map((risk) => measureRisk(target, risk))),
    at,
  })
  const changes: PlannedChange[] = []
  for (const chunk of toChunks(steps, CONCURRENT_COUNTS)) changes.push(...(await Promise.all(chunk.map(toChange))))
  return { clusterId, changes, extra, warnings: [...more, ...warnings] }
}

/**
 * Counts the records that a risky change would affect, and adds the count to the risk's description. If counting fails,
 * the count is reported as unknown.
 */
async function measureRisk(target: Target, { type, message, count, details }: StepRisk): Promise<Risk> {
  if (details !== undefined) return { type, message: [message, ...(await details(target))].join('; ') }
  if (count === undefined) return { type, message }
  const records = await count(target).catch(() => null)
  return {
    type,
    message: `${message} (${records === null ? 'an unknown number of records' : `about ${pluralize(records, 'record')}`})`,
    records,
  }
}

function requireAllowed({ changes }: ClusterPlan, { allow = [] }: ApplyOptions): void {
  const risks = changes.flatMap(({ at, name, risks }) => risks.map((risk) => ({ ...risk, at, name })))
  const refused = risks.filter(({ type }) => !allow.includes(type))
  const [first] = refused
  if (first === undefined) return
  const others = refused.length > 1 ? ` The plan has ${pluralize(refused.length - 1, 'more risk')}.` : ''
  throw new MillraceError(
    'REQUEST_REFUSED',
    `${locationText(first.at)}: "${first.name}": ${first.message}.${others} Nothing was changed.`,
    {
      fix: `If that is intended, run millrace apply with --allow ${[...new Set(risks.map(({ type }) => type))].join()}.`,
    },
  )
}

/**
 * Checks the current plan against the plan that the user confirmed, possibly hours ago. A confirmation covers only the
 * changes that were shown, and only the resources that existed then.
 */
function requireShown(current: Diff, shown: Diff): Diff {
  const fingerprint = ({ clusterId }: Diff, { kind, name, action, fields, identity, risks }: PlannedStep): string =>
    JSON.stringify([clusterId, kind, name, action, fields, identity, risks])
  const confirmed = new Set(shown.steps.map((step) => fingerprint(shown, step)))
  const other = current.steps.find((step) => !confirmed.has(fingerprint(current, step)))
  if (other === undefined) return current
  throw new MillraceError(
    'REQUEST_REFUSED',
    `"${other.name}" was changed or recreated after the plan was made. Nothing was changed.`,
    {
      fix: 'Run apply again to see the new plan.',
    },
  )
}

async function runSteps(target: Target, steps: readonly PlannedStep[]): Promise<void> {
  let done = 0
  const progress = (): string => `${countText(done)} of ${pluralize(steps.length, 'change')}`
  for (const batch of toBatches(steps)) {
    target.options.signal?.throwIfAborted()
    await batch[0].operation
      .run(
        target,
        batch.map(({ item }) => item),
      )
      .catch((thrown: unknown) => {
        const [step, error] = findFailures(batch, thrown)[0] ?? [batch[0], thrown]
        throw new MillraceError('REQUEST_REFUSED', `${locationText(step.at)}: ${failureText(step, error)}`, {
          ...(step.secrets === undefined && { cause: error }),
          fix: `It stopped after at least ${progress()}. Run apply again to make the rest.`,
        })
      })
    done += batch.length
    target.options.onProgress?.(progress())
  }
}

/** Waits until the cluster matches the file. Never repeats a write, because that could undo another client's change. */
async function verify(target: Target, file: ClusterFile): Promise<void> {
  for (let attempt = 0; ; attempt++) {
    const [step] = (
      await diffCluster(target, file, { updateSecrets: false, rotatePasswords: [], rewriteHidden: false })
    ).steps
    if (step === undefined) return
    const pauseMs = VERIFY_PAUSES_MS[attempt]
    if (pauseMs === undefined)
      throw new MillraceError(
        'TIMED_OUT',
        `${locationText(step.at)}: All changes were accepted, but "${step.name}" still differs from the file.`,
        {
          fix: 'Another client may have changed it. Run millrace plan to see the difference.',
        },
      )
    await sleep(pauseMs, undefined, { signal: target.options.signal })
  }
}

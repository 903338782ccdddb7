import {
  type BrokerActivity,
  countText,
  heavyCreators,
  namedCommand,
  pluralize,
  roundedDurationText,
  sizeText,
  type StateCreator,
  type StateKind,
  type StateReport,
  sum,
} from '@millrace/base'
import { brokerWarning, type Finding } from '../finding.ts'
import { clientText, formatNames, percentText } from '../text.ts'

/** A budget is reported from this share of its soft limit, however slowly it fills. */
const NEAR_SOFT_LIMIT = 0.8
/** Below that, it is reported if a client fills it within this time, and the growth is more than a short burst. */
const FORECAST_MS = 6 * 3_600_000
const MIN_FORECAST_SHARE = 0.01
/** Further clients are named if they reach this share of the top creator's rate. */
const RIVAL_SHARE = 0.1

const PRUNE = 'prune PATTERN --idle-for 1h --dry-run'

/** What each kind of state is called, and how an application stops accumulating it. */
const KINDS: Readonly<Record<StateKind, { readonly noun: string; readonly advice: string }>> = {
  producers: { noun: 'producer', advice: 'Reuse one producer, instead of creating one for each request.' },
  abortedTransactions: {
    noun: 'aborted transaction',
    advice: 'Abort less often, shorten the retention of the topics, or compact them sooner.',
  },
  groups: { noun: 'group', advice: `Reuse one group ID, and delete the abandoned groups: millrace group ${PRUNE}` },
  transactionalIds: {
    noun: 'transactional ID',
    advice: `Keep one transactional ID for each instance, and delete the abandoned IDs: millrace transaction ${PRUNE}`,
  },
  queues: {
    noun: 'share partition',
    advice: `Reuse one share group ID, and delete the abandoned groups: millrace group ${PRUNE} --force`,
  },
  schedules: {
    noun: 'scheduled record',
    advice: 'Schedule fewer records or shorter delays, and cancel those that are not needed.',
  },
  topics: {
    noun: 'topic',
    advice: 'Use fixed topic names or set auto.create.topics.enable=false, and delete the unused topics.',
  },
}

type Budget = StateReport & { readonly broker: number }

/** Returns the plural noun for a kind of state. A newer broker can report a kind that this version does not know. */
export function stateKindText(kind: StateKind): string {
  return kind in KINDS ? `${KINDS[kind].noun}s` : kind
}

/** Reports the budgets that are filling up, once for each kind, and the coordinator partitions that do not fit. */
export function diagnoseBudgets(activities: readonly Pick<BrokerActivity, 'broker' | 'budgets'>[]): readonly Finding[] {
  const all = activities
    .flatMap(({ broker, budgets = [] }) => budgets.map((budget) => ({ broker, ...budget })))
    .filter(({ kind }) => kind in KINDS)
  return [...all.flatMap(diagnoseUnloaded), ...[...Map.groupBy(all, ({ kind }) => kind).values()].flatMap(diagnoseKind)]
}

function diagnoseKind(budgets: readonly Budget[]): readonly Finding[] {
  const [culprit, ...others] = rankCreators(budgets)
  const [fullest] = budgets
    .filter((budget) => isNearLimit(budget) || (culprit !== undefined && isFillingFast(budget)))
    .toSorted((a, b) => usedShare(b) - usedShare(a))
  if (fullest === undefined) return []
  const { broker, kind, budgetBytes } = fullest
  const level = `Broker ${broker} has used ${percentText(usedShare(fullest))} of its ${sizeText(budgetBytes)} for ${stateKindText(kind)}`
  const rivals = others.filter(({ perSecond }) => perSecond > RIVAL_SHARE * (culprit?.perSecond ?? 0)).map(creatorText)
  const next = rivals.length === 0 ? '' : ` It is followed by ${formatNames(rivals)}.`
  const finding = brokerWarning('budget-fills', broker, {
    message: `${level}${outlook(fullest)}.${culprit === undefined ? '' : ` ${culpritText(culprit, kind)}`}${next}`,
    brief: `running out of memory for ${stateKindText(kind)}`,
    fix: advice(kind, culprit),
  })
  return [usedShare(fullest) >= 1 ? { ...finding, severity: 'problem' } : finding]
}

function usedShare({ usedBytes, budgetBytes }: StateReport): number {
  return usedBytes / budgetBytes
}

function isNearLimit({ usedBytes, softLimitBytes }: StateReport): boolean {
  return usedBytes > NEAR_SOFT_LIMIT * softLimitBytes
}

function isFillingFast(budget: StateReport): boolean {
  return (budget.fullInMs ?? Infinity) < FORECAST_MS && usedShare(budget) >= MIN_FORECAST_SHARE
}

function outlook(budget: StateReport): string {
  if (usedShare(budget) >= 1) return ', and may refuse new ones from any client'
  if (budget.usedBytes >= budget.softLimitBytes) return ', and limits the clients that create the most'
  return isFillingFast(budget) ? `, and this budget is full in ${roundedDurationText(budget.fullInMs ?? 0)}` : ''
}

/** Adds up each client over all brokers and addresses, because the fullest broker may only have inherited its state. */
function rankCreators(budgets: readonly StateReport[]): readonly StateCreator[] {
  const clients = Map.groupBy(budgets.flatMap(heavyCreators), ({ principal, clientId }) => `${principal}\n${clientId}`)
  const totals = Array.from(clients.values(), (same) => ({
    ...(same[0] as StateCreator),
    address: formatNames([...new Set(same.map(({ address }) => address))]),
    created: sum(same.map(({ created }) => created)),
    perSecond: Math.round(sum(same.map(({ perSecond }) => perSecond))),
  }))
  return totals.toSorted((a, b) => b.perSecond - a.perSecond || b.created - a.created)
}

function creatorText({ principal, clientId, address }: StateCreator): string {
  return `${clientText({ user: principal, clientId })} at ${address}`
}

function culpritText(culprit: StateCreator, kind: StateKind): string {
  const { created, perSecond } = culprit
  // Scheduled records are claimed by the batch.
  const [one, many] = kind === 'schedules' ? ['batch', 'batches'] : [KINDS[kind].noun, stateKindText(kind)]
  const deed =
    perSecond === 0
      ? `has created ${pluralize(created, one, many)}`
      : `asks for ${pluralize(perSecond, `new ${one}`, `new ${many}`)} a second and has created ${countText(created)}`
  return `The top creator is ${creatorText(culprit)}, which ${deed}.`
}

function advice(kind: StateKind, culprit: StateCreator | undefined): string {
  const text = KINDS[kind].advice
  if (culprit === undefined) return `Add memory if all are needed. ${text}`
  // A pattern without a prefix would also match the groups of other applications.
  if (!/^[^*]+\*$/.test(culprit.names)) return text
  return text.replace(/millrace (.+) PATTERN (.+)$/, (_, command: string, options: string) =>
    namedCommand(command, culprit.names, options),
  )
}

function diagnoseUnloaded({ broker, kind, unloadedPartitions }: Budget): readonly Finding[] {
  if (unloadedPartitions.length === 0) return []
  const partitions = pluralize(unloadedPartitions.length, 'coordinator partition')
  const names = formatNames(unloadedPartitions.map(({ topic, partition }) => `${topic}-${partition}`))
  const needed = sizeText(sum(unloadedPartitions.map(({ neededBytes }) => neededBytes)))
  const finding = brokerWarning('coordinator-unloaded', broker, {
    message: `Broker ${broker} has no memory to load ${partitions} (${names}). The ${stateKindText(kind)} there are unavailable, and need about ${needed}.`,
    brief: `cannot load ${stateKindText(kind)}`,
    fix: `Add memory, or delete what is abandoned: millrace ${kind === 'transactionalIds' ? 'transaction' : 'group'} ${PRUNE}${kind === 'queues' ? ' --force' : ''}`,
  })
  return [{ ...finding, severity: 'problem' }]
}

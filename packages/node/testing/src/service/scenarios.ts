// Derives the scenarios from what the service did without faults. Each kind of request that changes something is a
// point, such as `output:invoices` or `transaction-end`, and a scenario is one fault at one point.
import { ErrorCode, nearestName } from '@millrace/base'
import * as inject from './injections.ts'
import { type CheckSettings, invalid } from './options.ts'
import { OTHER_CHANGES } from './requests.ts'
import type { Recording } from './run.ts'
import type { Trigger } from './traffic.ts'

export interface Scenario {
  readonly name: string
  readonly description: string
  readonly inject: inject.Injection
  readonly trigger: Trigger
  /** Why the scenario does not apply to this service, or null if it does. */
  readonly obstacle: string | null
}

type Template = readonly [name: string, inject: inject.Injection, description: string]

/** The only scenario without a warm-up, so that its fault hits a group that has no committed offsets. */
export const COLD_START = 'kill-on-first-input'

const OUTPUT_FAULTS: readonly Template[] = [
  // Many services exit on an authorization error, so the single rejection is one that a process may survive.
  [
    'reject-output',
    inject.rejectOnce(ErrorCode.UNKNOWN_SERVER_ERROR),
    'The broker rejects the output once, with an error that clients do not retry.',
  ],
  [
    'reject-output-repeatedly',
    inject.rejectRepeatedly(ErrorCode.TOPIC_AUTHORIZATION_FAILED, 3),
    'The broker rejects the output up to ten times in a row.',
  ],
  [
    'retry-output',
    inject.retryLate,
    'The output is delayed while more input arrives, and then gets a retriable error.',
  ],
  ['retry-output-in-burst', inject.retryInBurst, 'The first output for a burst of input gets a retriable error.'],
  [
    'retry-output-repeatedly',
    inject.rejectRepeatedly(inject.RETRIABLE, 15),
    'The output gets a retriable error up to ten times in a row, which exhausts the retries of some clients.',
  ],
  ['fail-over', inject.failOver, 'The leader fails before it has replicated output that was sent without acks=all.'],
  [
    'kill-during-retry',
    inject.killDuringRetry,
    'One record keeps getting a retriable error until the service is killed.',
  ],
]

/** The faults that apply to only one kind of request. */
const SPECIFIC_FAULTS: Readonly<Record<string, readonly Template[]>> = {
  output: OUTPUT_FAULTS,
  commit: [
    [
      'reject-commit',
      inject.rejectOnce(ErrorCode.ILLEGAL_GENERATION),
      'The broker rejects the offsets of a transaction, as in a rebalance, so the service has to abort it.',
    ],
  ],
  'transaction-end': [
    ['abort-transaction', inject.abortTransaction, 'The broker aborts a transaction just before its commit.'],
  ],
}

/** The faults that are not tied to one kind of request. */
const GENERAL_FAULTS: readonly Template[] = [
  [COLD_START, inject.killImmediatelyBefore, 'The service is killed before it has committed its first records.'],
  ['kill-during-work', inject.killDuringWork, 'The service is killed between a fetch and its next request.'],
  ['abort-input', inject.abortInput, 'The input is written once more, in a transaction that is aborted.'],
  ['move-partition', inject.movePartition, 'A second instance takes a partition, works on it, and gives it back.'],
  [
    'rebalance-during-work',
    inject.rebalanceDuringWork,
    'A second instance joins while the first has unfinished records.',
  ],
  [
    'expire-session',
    inject.expireSession,
    'The service loses its group membership in the middle of its work, and gets the same records again.',
  ],
  [
    'pause-until-replaced',
    inject.pauseUntilReplaced,
    'The service is paused in the middle of its work, and resumes after a second instance has done it.',
  ],
  ['sigterm', inject.terminate, 'The service gets SIGTERM while one of its requests is in flight.'],
]

const MAIN_KINDS = ['output', 'commit', 'transaction-end']
const KINDS = [...MAIN_KINDS, ...OTHER_CHANGES.values()]
/** Work that is shorter than this cannot be hit with a timer. */
const MIN_WORK_MS = 10

/** Returns the faults for a kind of request. The two kills come first. */
function faultsAt(kind: string): readonly Template[] {
  const what = MAIN_KINDS.includes(kind) ? kind.replace('-', ' ') : `${kind} request`
  const killBefore = kind === 'output' ? inject.killBefore : inject.killImmediatelyBefore
  return [
    [`kill-before-${kind}`, killBefore, `The service is killed before its ${what} reaches the broker.`],
    [`kill-after-${kind}`, inject.killAfter, `The service is killed as soon as the broker has applied its ${what}.`],
    [
      `lose-${kind}-response`,
      inject.loseResponse,
      `The broker applies the ${what}, but the connection closes before the response.`,
    ],
    ...(SPECIFIC_FAULTS[kind] ?? []),
  ]
}

/** Throws if a name is not that of a scenario. */
export function checkScenarioNames(names: readonly string[] = []): void {
  const namesOf = (kinds: readonly string[]): string[] =>
    [...kinds.flatMap(faultsAt), ...GENERAL_FAULTS].map(([name]) => name)
  const unknown = names.find((name) => !namesOf(KINDS).some((known) => isWithin(name, known)))
  if (unknown === undefined) return
  const nearest = nearestName(unknown, namesOf(KINDS))
  throw invalid(
    `There is no scenario "${unknown}".`,
    `${nearest === null ? '' : `Did you mean ${nearest}? `}The main scenarios are ${namesOf(MAIN_KINDS).join(', ')}.`,
  )
}

/** Returns the scenarios that the settings name, or else all that apply to the service. */
export function planScenarios(
  settings: CheckSettings,
  first: Pick<Recording, 'points' | 'unreplicated' | 'workMs'>,
): Scenario[] {
  const { scenarios: names, outputs } = settings
  const all = KINDS.flatMap((kind) => {
    const seen = first.points.filter((point) => isWithin(point, kind))
    const main = kind === 'output' ? outputs.map((topic) => `output:${topic}`) : seen
    // Other topics and auxiliary requests get only the kills, which keeps a check short.
    return [...new Set([...main, ...seen])].flatMap((point) =>
      faultsAt(kind).flatMap(([fault, injection, description], at) => {
        if (fault === 'reject-commit' && !point.endsWith(':transactional')) return []
        const isMain = main.includes(point)
        const name = isMain && main.length === 1 ? fault : fault + point.slice(kind.length)
        const trigger: Trigger = ({ points = [] }) => points.includes(point)
        // In a transaction, it is the end that commits the offsets, so the names of the commit select it too.
        const alias = kind === 'transaction-end' && at > 0 ? [fault.replace(kind, 'commit')] : []
        const selectors = [fault + point.slice(kind.length), ...(isMain ? [fault] : []), ...alias]
        const isDefault =
          fault === 'fail-over' ? first.unreplicated.includes(point) : at < 2 || (isMain && MAIN_KINDS.includes(kind))
        return { name, description, inject: injection, trigger, obstacle: null, selectors, isDefault }
      }),
    )
  })
  const general = generalScenarios(settings, first.workMs)
  if (names === undefined)
    return [...all.filter(({ isDefault }) => isDefault), ...general.filter(({ obstacle }) => !obstacle)]
  const selected = names.flatMap((name): readonly Scenario[] => {
    const found = [
      ...all.filter(({ selectors }) => selectors.includes(name)),
      ...general.filter((each) => each.name === name),
    ]
    const obstacle = 'The service sends no such request.'
    return found.length > 0
      ? found
      : [{ name, description: obstacle, inject: inject.killAfter, trigger: () => false, obstacle }]
  })
  return [...new Set(selected)]
}

function generalScenarios({ outputs, inputs, effects, guarantee }: CheckSettings, workMs: number): readonly Scenario[] {
  const trigger: Trigger = ({ kind, records = [] }) =>
    kind === 'commit' || records.some(({ topic }) => outputs.includes(topic))
  const needsInput = Object.keys(inputs).length === 0 && 'It needs --input.'
  const obstacles: Readonly<Record<string, string | false>> = {
    'kill-during-work':
      effects === undefined ? 'It needs --effects.' : workMs < MIN_WORK_MS && 'The work is too short.',
    [COLD_START]: needsInput,
    'rebalance-during-work': needsInput,
    'expire-session': needsInput,
    'abort-input':
      (guarantee !== 'exactly-once' || Object.keys(inputs).length === 0) &&
      'It needs --input and --guarantee exactly-once.',
  }
  return GENERAL_FAULTS.map(([name, injection, description]) => ({
    name,
    description,
    inject: injection,
    trigger,
    obstacle: obstacles[name] || null,
  }))
}

/** Whether a name is `base`, with or without a qualifier such as `:invoices`. */
function isWithin(name: string, base: string): boolean {
  return `${name}:`.startsWith(`${base}:`)
}

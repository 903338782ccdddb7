// Explains why a run's results differ from the expected ones. This file has no side effects.
import { commandText, pluralize } from '@millrace/base'
import { type ServiceDifference, type ServiceEvent, type ServiceFinding, shorten } from './report.ts'
import { normalizer } from './results.ts'
import type { RecordedEvent, Recording } from './run.ts'
import { COLD_START } from './scenarios.ts'

type Advice = Pick<ServiceFinding, 'cause' | 'fix'>

const ADVICE = {
  earlyCommit: {
    cause:
      'The input is committed before its work is done: the commit comes first, a send is not awaited, or auto-commit runs ahead.',
    fix: 'Commit or acknowledge a record only after its effects are stored and the broker has acknowledged its output.',
  },
  skipped: {
    cause:
      'The record was not committed, but the service skipped it afterwards: it had marked it as done too early, or it seeks to the end.',
    fix: 'Resume at the committed offset, and send the output again even if the effect of a record already exists.',
  },
  startsAtEnd: {
    cause:
      'Without a committed offset, as in a new group or an added partition, the consumer starts at the end. Or it had marked the record as done too early.',
    fix: 'Set auto.offset.reset=earliest (in KafkaJS, fromBeginning: true), or commit the start position before handling records.',
  },
  shutdown: {
    cause: 'The service exits while committed records are unfinished, or commits unfinished records when it closes.',
    fix: 'On SIGTERM, stop fetching, wait for the handlers, flush the producer, and only then commit and close.',
  },
  ignoredError: {
    cause:
      'The service continues with the next record after a failed request, or skips the retry because it has marked the record as done.',
    fix: 'Check the result of every send. After a failure, retry, seek back to the committed offset, or exit. Mark a record as done only after it has succeeded.',
  },
  unreplicated: {
    cause: 'The output is sent with acks=0 or acks=1, so its input is committed while only the leader may have it.',
    fix: 'Set acks=all.',
  },
  notRolledBack: {
    cause:
      "Work that was not committed is not undone: the consumer's position, a set of seen IDs or other state in memory still includes it.",
    fix: 'After an abort or the loss of a partition, seek back to the committed offset and reload the state, or exit.',
  },
  revoked: {
    cause: 'When a partition is revoked, the service commits records that it has not finished.',
    fix: 'Wait for the handlers and flush the output before giving up a partition, or commit only finished records.',
  },
  repeatedEffect: {
    cause: 'A record is delivered again after a failure, and its effect is not idempotent.',
    fix: "Store the record's ID under a unique constraint, atomically with the effect, or pass it as an idempotency key.",
  },
  repeatedOutput: {
    cause: 'The output is not in one transaction with the offsets of its input, or with the progress of an outbox.',
    fix: "Send the offsets to the producer's transaction, and disable all other commits. For an outbox, use client.outbox. Or check for at-least-once.",
  },
  repeatedRequest: {
    cause: 'The service applies a repeated request twice, or it sends output again that it had not yet marked as sent.',
    fix: 'Store an ID of each request under a unique constraint, and publish through an exactly-once outbox.',
  },
  uncommittedInput: {
    cause: 'The consumer reads the records of aborted transactions.',
    fix: 'Set isolation.level=read_committed.',
  },
  retry: {
    cause: 'A request that had succeeded was sent again, by a producer without idempotence or by the service itself.',
    fix: 'Set enable.idempotence=true, and leave retries to the producer.',
  },
  zombie: {
    cause: 'An instance that had lost its partitions could still write, because nothing fenced it.',
    fix: "Write in transactions, and send the offsets with the consumer's group metadata, not only its group ID.",
  },
  staleState: {
    cause: 'The service keeps state in memory across a rebalance, so it misses what another instance has done.',
    fix: 'Drop the state of a partition when it is revoked or lost, and load it when the partition is assigned.',
  },
  wrongState: {
    cause: 'The result depends on state that was lost with the process, or to which a record was applied twice.',
    fix: 'Store the state atomically with the ID or offset of its last record, and give a repeated record the same result.',
  },
  reordered: {
    cause: 'Records of one key are handled concurrently, or a retry was overtaken by later records.',
    fix: 'Handle the records of a key one after the other, and set enable.idempotence=true.',
  },
  stuck: {
    cause:
      'An error has stopped the consumer but not the process, or a record that is delivered again fails every time.',
    fix: 'Exit when the consumer or the producer fails for good, and accept records whose work is partly done. If the service is only slow, raise --timeout.',
  },
} satisfies Record<string, Advice>

function advise(scenario: string, differences: readonly ServiceDifference[], events: readonly RecordedEvent[]): Advice {
  const has = (kind: ServiceDifference['kind']): boolean => differences.some((difference) => difference.kind === kind)
  if (scenario === 'abort-input') return ADVICE.uncommittedInput
  if (scenario.startsWith('fail-over')) return ADVICE.unreplicated
  if (/^(reject-commit|abort-transaction|expire-session)/.test(scenario) && has('lost')) return ADVICE.notRolledBack
  if (scenario === COLD_START && has('lost')) return ADVICE.startsAtEnd
  if (has('unexpected')) return scenario === 'move-partition' ? ADVICE.staleState : ADVICE.wrongState
  if (has('lost')) {
    if (/^(lose|reject|retry)-/.test(scenario)) return ADVICE.ignoredError
    if (scenario === 'rebalance-during-work') return ADVICE.revoked
    const start = events.findIndex(({ text }) => text === 'starts')
    const hasCommitted = events
      .slice(0, start)
      .some(({ kind, problem }) => kind === 'commit' && !problem?.startsWith('held'))
    if (!hasCommitted && scenario !== 'move-partition') return ADVICE.skipped
    return scenario === 'sigterm' ? ADVICE.shutdown : ADVICE.earlyCommit
  }
  if (!has('doubled')) return ADVICE.reordered
  if (events.some(({ text, problem }) => text.endsWith('--drive') && problem !== null)) return ADVICE.repeatedRequest
  if (differences.some(({ topic }) => topic === null)) return ADVICE.repeatedEffect
  if (scenario.startsWith('lose-output-response')) return ADVICE.retry
  return scenario === 'pause-until-replaced' ? ADVICE.zombie : ADVICE.repeatedOutput
}

export function explainFailure(
  scenario: string,
  { events, interruption }: Recording,
  { differences, ignore }: { readonly differences: readonly ServiceDifference[]; readonly ignore: readonly string[] },
): ServiceFinding {
  const focus = differences.find(({ kind }) => kind === 'unexpected') ?? differences[0]
  const normalize = normalizer(ignore)
  const faultInput = events.filter(({ kind }) => kind === 'input')[scenario === COLD_START ? 0 : 1]
  const recent = events.slice(events.findIndex((event) => event === faultInput || event.kind === 'fault'))
  const isFocus = (result: RecordedEvent['results'][number]): boolean =>
    result.topic === focus?.topic && normalize(result).text === focus.record
  const shown = selectEvents(recent, ({ results }) => results.some(isFocus)).map((event) => ({
    ...event,
    results: event.results.toSorted((a, b) => Number(isFocus(b)) - Number(isFocus(a))),
  }))
  return {
    summary: interruption?.message ?? countDifferences(differences),
    // If the service stalled, do not report the input that it never reached as lost.
    differences: differences.filter(({ kind }) => interruption === null || kind !== 'lost'),
    events: describeEvents(shown, ignore),
    ...(interruption === null ? advise(scenario, differences, recent) : ADVICE.stuck),
  }
}

const SHOWN_EVENTS = 14

/**
 * Selects the events to show for a finding: faults, instance starts, failed requests, and requests that carry the
 * affected record.
 *
 * For context, it adds the first fetch and commit of the run. Around each fault or instance start, it also adds the
 * preceding commit and the next fetch and commit.
 */
function selectEvents(
  events: readonly RecordedEvent[],
  hasRecord: (event: RecordedEvent) => boolean,
): readonly RecordedEvent[] {
  const isBoundary = ({ kind, text }: RecordedEvent): boolean => kind === 'fault' || text === 'starts'
  let last = 0
  const sections = Map.groupBy(events, (event) => (isBoundary(event) ? ++last : last))
  const selected = [...sections].flatMap(([at, section]) => {
    const { read = [], commit = [], 'transaction-end': ends = [] } = Object.groupBy(section, ({ kind }) => kind)
    const context = [
      read[0],
      commit[0],
      ends[0],
      section.find(({ problem }) => problem !== null),
      at < last && commit.at(-1),
    ]
    return section.filter((event) => isBoundary(event) || context.includes(event) || hasRecord(event))
  })
  return selected.slice(0, SHOWN_EVENTS)
}

/**
 * Prepares events for the report. The description of each Produce event is extended with the first record of the
 * request.
 */
export function describeEvents(events: readonly RecordedEvent[], ignore: readonly string[]): readonly ServiceEvent[] {
  const normalize = normalizer(ignore)
  return events.map(({ results: [first, ...rest], ...event }) => {
    if (first === undefined) return event
    return {
      ...event,
      text: `${event.text}: ${shorten(normalize(first).text, 80)}${rest.length === 0 ? '' : ` and ${rest.length} more`}`,
    }
  })
}

function countDifferences(differences: readonly ServiceDifference[]): string {
  const groups = Map.groupBy(differences, ({ kind, topic }) => `${kind} ${topic === null ? 'effect' : 'record'}`)
  return [...groups].map(([name, { length }]) => pluralize(length, name)).join(', ')
}

export function explainInstability(
  differences: readonly ServiceDifference[],
  suggestedIgnore: readonly string[],
): ServiceFinding {
  if (differences.every(({ kind }) => kind === 'reordered')) {
    const { cause, fix } = ADVICE.reordered
    const summary = `${countDifferences(differences)}, even without faults`
    return { summary, differences, events: [], cause, fix: `${fix} If the order does not matter, add --ignore key.` }
  }
  const flags = suggestedIgnore.map((rule) => `--ignore ${commandText(rule)}`).join(' ')
  const others =
    'Clear stored state with --reset. Give related records the same key, or use --partitions 1. Raise --settle for late results.'
  return {
    summary: 'the results differ from those of the first run',
    differences,
    events: [],
    cause:
      'The results have times or generated IDs, or depend on an earlier run, on timing, or on the order across partitions.',
    fix:
      flags === ''
        ? `${others} Leave out generated IDs with --ignore.`
        : `If these parts may differ, add ${flags}\n${' '.repeat(15)}Otherwise: ${others}`,
  }
}

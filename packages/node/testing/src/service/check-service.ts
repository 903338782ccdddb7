import { MillraceError, partitionName, pluralize } from '@millrace/base'
import { steadyNow, TestClock } from '../test-clock.ts'
import { deadLetters, excuseDeadLetters } from './dead-letters.ts'
import { Stall } from './deployment.ts'
import { describeEvents, explainFailure, explainInstability } from './findings.ts'
import { type CheckSettings, readOptions, type ServiceCheckOptions } from './options.ts'
import type { ServiceReport, ServiceRunResult } from './report.ts'
import { normalizer } from './results.ts'
import { NotExercised, type Recording, type RunContext, type RunPlan, runService } from './run.ts'
import { checkScenarioNames, COLD_START, planScenarios, type Scenario } from './scenarios.ts'
import { compare, conclude, type Expectation, suggestIgnore } from './verdict.ts'

/**
 * How far the timestamps of input records are backdated. After a clock jump, the test cluster rewrites timestamps that
 * are close to the current time. Backdating avoids this, so that every run gets the same timestamps.
 */
const INPUT_AGE_MS = 121_000
/**
 * The longest time that a scenario may hold back the service's output. Any longer, and the service's requests would
 * time out.
 */
const MAX_COMMIT_WINDOW_MS = 20_000
const NO_FAULTS = 'The service runs without faults.'

/**
 * Checks whether a service in any language loses, duplicates or reorders records when it fails. The check runs the
 * service twice without faults and then once per scenario, each time on a new cluster, and compares the results.
 *
 * The promise rejects if the service does not work even without faults. Problems found in a scenario do not cause a
 * rejection, so assert on the report's `verdict`.
 *
 * @example
 * const report = await checkService({ command: ['node', 'billing.js'], inputs: { orders }, outputs: ['invoices'] })
 * expect(report.verdict, formatServiceReport(report)).toBe('passed')
 */
export async function checkService(options: ServiceCheckOptions): Promise<ServiceReport> {
  return new ServiceCheck(readOptions(options)).run()
}

async function commitNextPhase({ feed, deployment, settings, traffic }: RunContext): Promise<void> {
  await feed.writeNext()
  await deployment.until(feed.pendingCommits)
  if (settings.drive === undefined) return
  // A service may answer requests before it has connected to the broker, so no commit shows that its work is done.
  await deployment.within(5 * settings.settleMs, () => traffic.hasSettled(0))
  await deployment.until(feed.pendingCommits)
}

class ServiceCheck {
  private readonly settings: CheckSettings
  private readonly normalize: ReturnType<typeof normalizer>
  private readonly timestamp = new TestClock().realMs() - INPUT_AGE_MS
  private readonly runs: ServiceRunResult[] = []
  private commitWindowMs = 0
  private hasStalled = false

  constructor(settings: CheckSettings) {
    this.settings = settings
    this.normalize = normalizer(settings.ignore)
  }

  async run(): Promise<ServiceReport> {
    const { guarantee, ignore, scenarios: names } = this.settings
    checkScenarioNames(names)
    const first = await this.runFirst()
    const unordered = { results: first.results, guarantee, ignore, orderedTopics: [] }
    const keyedTopics = this.topicsWithInputOrder(first)
    // Several results of one input record may come in any order, but those of different records must not.
    const oneToOne = keyedTopics.filter((topic) => hasOneResultPerInput(first, topic))
    const second = await this.runControl('no-faults-2', { ...unordered, orderedTopics: oneToOne })
    if (second.unstable !== null) return second.unstable
    const orderedTopics = keyedTopics.filter(
      (topic) => compare({ ...unordered, orderedTopics: [topic] }, second.results).length === 0,
    )
    const results: ServiceRunResult[] = []
    for (const scenario of planScenarios(this.settings, first))
      results.push(await this.runScenario(scenario, first, { ...unordered, orderedTopics }))
    // Before blaming unexpected results on a fault, run a third time without faults. The output may contain a slowly
    // changing value, such as the current minute, that happened to be equal in the first two runs.
    if (results.some(({ finding }) => finding?.differences.some(({ kind }) => kind === 'unexpected'))) {
      const { unstable } = await this.runControl('no-faults-3', unordered)
      if (unstable !== null) return { ...unstable, runs: this.runs.filter((run) => !results.includes(run)) }
    }
    const wasKilled = results.some(({ name, outcome }) => name.startsWith('kill-') && outcome !== 'not exercised')
    const conclusion = conclude(results, { needsAll: names !== undefined || this.hasStalled || !wasKilled })
    return { ...conclusion, guarantee, runs: this.runs, suggestedIgnore: [], notes: this.notes(first, orderedTopics) }
  }

  /** Records the expected results, and measures how long the service takes to commit. */
  private async runFirst(): Promise<Recording> {
    const name = 'no-faults-1'
    const warmUp = async (context: RunContext): Promise<void> => {
      await commitNextPhase(context)
      const startMs = steadyNow()
      await context.feed.writeNext()
      await commitNextPhase(context)
      this.commitWindowMs = Math.min(1.2 * (steadyNow() - startMs) + this.settings.settleMs, MAX_COMMIT_WINDOW_MS)
    }
    const recording = await this.record(name, { warmUp })
    const empty = this.settings.outputs.filter((output) => !recording.results.some(({ topic }) => topic === output))
    if (empty.length > 0) {
      const written = [...writtenTopics(recording)].join(', ') || 'no topic'
      throw new MillraceError(
        'REQUEST_REFUSED',
        `The service committed its input, but ${empty.join(', ')} got no committed record. It wrote to ${written}.`,
        {
          fix: 'Check the input and --output. Clear stored state with --reset, and raise --settle if the output comes late.',
        },
      )
    }
    this.requireEffects(recording)
    this.report({ name, description: NO_FAULTS, outcome: 'passed' }, recording)
    return recording
  }

  /**
   * Runs the service again without faults, but writes the input in a different valid order. The results must be the
   * same as in the first run.
   */
  private async runControl(
    name: string,
    expectation: Expectation,
  ): Promise<Pick<Recording, 'results'> & { readonly unstable: ServiceReport | null }> {
    const recording = await this.record(name, { warmUp: ({ feed }) => feed.writeByPartition() }, expectation)
    this.requireEffects(recording)
    const { results } = recording
    const differences = compare(expectation, results)
    if (differences.length === 0) {
      this.report({ name, description: NO_FAULTS, outcome: 'passed' }, recording)
      return { results, unstable: null }
    }
    const suggestedIgnore = suggestIgnore(expectation, results)
    this.report(
      { name, description: NO_FAULTS, outcome: 'failed', finding: explainInstability(differences, suggestedIgnore) },
      recording,
    )
    const summary = 'The results differ between two runs without faults, so no scenario can be judged.'
    return {
      results,
      unstable: {
        verdict: 'unstable',
        summary,
        guarantee: expectation.guarantee,
        runs: this.runs,
        suggestedIgnore,
        notes: [],
      },
    }
  }

  private async runScenario(scenario: Scenario, first: Recording, expectation: Expectation): Promise<ServiceRunResult> {
    const { name, description, trigger, obstacle } = scenario
    if (obstacle !== null) return this.report({ name, description, outcome: 'not exercised', reason: obstacle })
    const fault = (context: RunContext): Promise<void> =>
      scenario.inject(context, { trigger, commitWindowMs: this.commitWindowMs, workMs: first.workMs })
    const warmUp = name === COLD_START ? () => Promise.resolve() : commitNextPhase
    const recording = await this.record(name, { warmUp, fault }, expectation)
    const { interruption, results } = recording
    const letters = deadLetters(first, recording)
    const reason =
      interruption?.message ?? (letters === 0 ? null : `The service wrote ${pluralize(letters, 'dead letter')}.`)
    this.hasStalled ||= interruption?.cause instanceof Stall
    if (interruption instanceof NotExercised)
      return this.report({ name, description, outcome: 'not exercised', reason }, recording)
    const differences = excuseDeadLetters(compare(expectation, results), first, letters)
    // If the results are correct, the scenario passes even if the service stalled. After a failed commit, a service may
    // legitimately wait for its next record before it commits again.
    if (differences.length === 0) return this.report({ name, description, outcome: 'passed', reason }, recording)
    const finding = explainFailure(name, recording, { differences, ignore: expectation.ignore })
    return this.report({ name, description, outcome: 'failed', finding }, recording)
  }

  private record(name: string, plan: Pick<RunPlan, 'warmUp' | 'fault'>, expectation?: Expectation): Promise<Recording> {
    this.settings.signal?.throwIfAborted()
    this.settings.onProgress?.(name, null)
    return runService(this.settings, {
      ...plan,
      timestamp: this.timestamp,
      ...(expectation && {
        isComplete: (results) => compare(expectation, results).every(({ kind }) => kind !== 'lost'),
      }),
    })
  }

  private report(
    run: Pick<ServiceRunResult, 'name' | 'description' | 'outcome'> & Partial<ServiceRunResult>,
    recording?: Recording,
  ): ServiceRunResult {
    const { durationMs = 0, log = '', events = [] } = recording ?? {}
    const { reason = null, finding = null } = run
    const result = { ...run, reason, finding, durationMs, log, events: describeEvents(events, this.settings.ignore) }
    this.runs.push(result)
    this.settings.onProgress?.(run.name, result)
    return result
  }

  /**
   * Throws if a run left the service's side effects (the `effects` option) unchanged. They may be leftovers from an
   * earlier run, which would hide lost records.
   */
  private requireEffects({ initialEffects, results }: Recording): void {
    const { effects, guarantee, ignore } = this.settings
    const final = results.filter(({ topic }) => topic === null)
    if (
      effects === undefined ||
      compare({ results: initialEffects, guarantee, ignore, orderedTopics: [] }, final).length > 0
    )
      return
    throw new MillraceError('REQUEST_REFUSED', 'The effects are the same before and after a run of the service.', {
      fix: 'Check that --effects prints what the service stores, and that --reset clears it.',
    })
  }

  /**
   * Returns the output topics whose per-key order can be checked. Kafka preserves that order only if all records of a
   * key come from one input partition. Share groups preserve no order at all. The driver is a single source.
   */
  private topicsWithInputOrder({ input, results, events }: Recording): readonly string[] {
    if (events.some(({ text }) => text.startsWith('ShareFetch'))) return []
    const sources = new Map(
      [...Map.groupBy(input, ({ keyText }) => keyText)].map(([key, all]) => [
        key,
        new Set(all.map(partitionName)).size,
      ]),
    )
    const hasOneSource = (result: Recording['results'][number]): boolean => {
      const key = JSON.stringify(result.fields['key'])
      // The `ignore` option must not remove part of the key, or different keys could compare as equal.
      return this.normalize(result).key?.length === key.length && (input.length === 0 || sources.get(key) === 1)
    }
    return this.settings.outputs.filter((topic) =>
      results.every((result) => result.topic !== topic || hasOneSource(result)),
    )
  }

  private notes(first: Recording, orderedTopics: readonly string[]): readonly string[] {
    const { outputs, effects } = this.settings
    const unnamed = [...writtenTopics(first)].filter((topic) => !outputs.includes(topic))
    const unordered = outputs.filter((topic) => !orderedTopics.includes(topic))
    return [
      unnamed.length > 0 && `The service also writes to ${unnamed.join(', ')}, which was not compared; see --output.`,
      unordered.length > 0 &&
        `The order in ${unordered.join(', ')} was not checked, because its keys do not follow the order of the input.`,
      effects === undefined && 'Effects outside Kafka were not compared; see --effects.',
    ].filter((note) => note !== false)
  }
}

function hasOneResultPerInput({ input, results }: Recording, topic: string): boolean {
  const keys = results.filter((result) => result.topic === topic).map(({ fields }) => JSON.stringify(fields['key']))
  return (
    keys.sort().join() ===
    input
      .map(({ keyText }) => String(keyText))
      .sort()
      .join()
  )
}

function writtenTopics({ events }: Recording): ReadonlySet<string> {
  return new Set(events.flatMap(({ results }) => results.flatMap(({ topic }) => topic ?? [])))
}

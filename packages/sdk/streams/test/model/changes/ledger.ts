// The reference model. For each step, it tracks which records must appear in the step's results, and which records are
// merely allowed to.
import { hasState, type InputName, type Program, type Result, type Step } from './programs.ts'

export interface Sent {
  readonly id: number
  readonly input: InputName
  readonly key: string
  readonly timestamp: number
  /** Whether window results may omit the record, because it is late or its window is still open at the end. */
  readonly isOutside: boolean
}

interface Account {
  readonly step: Step
  readonly must: Set<number>
  readonly may: Set<number>
  /** Whether the step's inputs were replayed. Only a stateless step may produce duplicates as a result. */
  mayRepeat: boolean
}

export interface KeyedResult {
  readonly key: string | null
  readonly value: Result | null
}

export class Ledger {
  private readonly accounts = new Map<number, Account>()

  /**
   * Adds a sent record to the model. `versions` lists the application versions that were running at the time, any of
   * which may process the record.
   */
  add({ id, input, isOutside }: Sent, versions: readonly Program[]): void {
    const readers = versions.map((program) => program.filter(({ inputs }) => inputs.includes(input)))
    for (const step of readers.flat()) {
      const { must, may } = this.accountOf(step)
      may.add(id)
      const isInAll = readers.every((steps) => steps.some(({ life }) => life === step.life))
      if (isInAll && !(isOutside && step.kind === 'window')) must.add(id)
    }
  }

  /**
   * Notes that these records may be read again, because the offsets were reset or have expired. A newly added step may
   * then count them.
   */
  repeat(records: readonly Sent[], program: Program): void {
    for (const step of program) {
      const account = this.accountOf(step)
      for (const { id, input } of records) if (step.inputs.includes(input)) account.may.add(id)
      account.mayRepeat = !hasState(step)
    }
  }

  /**
   * Compares the results with the model, and returns the discrepancies. Missing results count only for the steps of the
   * final program, `last`. A step that was removed earlier may not have had time to emit everything.
   */
  faultsOf(results: readonly KeyedResult[], last: Program): string[] {
    return [...this.accounts.values()].flatMap(({ step, must, may, mayRepeat }) => {
      const own = results.filter(({ value }) => value?.life === step.life)
      const final = step.kind === 'total' ? [...new Map(own.map((result) => [result.key, result])).values()] : own
      const ids = final.flatMap(({ value }) => value?.ids ?? [])
      const windows = step.kind === 'window' ? own.map(({ key, value }) => `${key} at ${value?.start}`) : []
      const found = {
        missing: last.some(({ life }) => life === step.life) ? [...must].filter((id) => !ids.includes(id)) : [],
        extra: ids.filter((id) => !may.has(id)),
        twice: mayRepeat ? [] : repeated(ids),
        'second result of the window': repeated(windows),
        'no value in the table for': own.flatMap(({ value }) => (value?.user === null ? value.ids : [])),
      }
      return Object.entries(found).flatMap(([what, all]) =>
        all.length === 0 ? [] : [`${step.name} (${step.kind}): ${what} ${all.join(', ')}`],
      )
    })
  }

  private accountOf(step: Step): Account {
    const account = this.accounts.get(step.life) ?? { step, must: new Set(), may: new Set(), mayRepeat: false }
    this.accounts.set(step.life, account)
    return account
  }
}

function repeated<T>(list: readonly T[]): T[] {
  return list.filter((item, at) => list.indexOf(item) !== at)
}

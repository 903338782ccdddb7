// Generates small programs and changes to them. Each result lists the IDs of the records that it was computed from.
import { json } from '@millrace/client'
import { type App, collect, type Stream, streams, type Table } from '@millrace/streams'
import type { Random } from '../random.ts'

export const INPUTS = ['a', 'b'] as const
export type InputName = (typeof INPUTS)[number]

/** A pipeline from some inputs to the topic `out`. */
export interface Step {
  readonly name: string
  /** A unique number for each added step, even one that reuses an earlier name. */
  readonly life: number
  readonly kind: 'total' | 'window' | 'lookup' | 'copy'
  readonly inputs: readonly InputName[]
  readonly via: 'direct' | 'keyBy' | 'repartition'
  readonly late: number
  /**
   * Whether a `copy` step with `via: 'direct'` reads each input as a separate stream, which allows the inputs to be in
   * different sub-topologies.
   */
  readonly isApart?: boolean
}

export type Program = readonly Step[]

export interface Result {
  readonly life: number
  readonly ids: readonly number[]
  /** The window start, for a windowed result. */
  readonly start?: number
  /** The result of the table lookup. */
  readonly user?: string | null
}

export function hasState({ kind }: Step): boolean {
  return kind === 'total' || kind === 'window'
}

export function programAsText(program: Program): string {
  const stepAsText = ({ name, kind, inputs, via, late, isApart }: Step): string =>
    `${name}: ${inputs.join(isApart === true ? '|' : '+')} ${via} ${kind}${kind === 'window' ? ` late ${late}` : ''}`
  return program.map(stepAsText).join('; ')
}

/** Builds the application for a program. Its topic names are prefixed with `name`. */
export function appOf(name: string, program: Program): App {
  const app = streams(name, { idle: '1h' })
  const read = (inputs: readonly InputName[]): Stream<string, number> =>
    app.stream(
      inputs.map((input) => `${name}.${input}`),
      { value: json<number>() },
    ) as Stream<string, number>
  const users = app.table(`${name}.users`, { value: json<string>() })
  for (const step of program)
    for (const inputs of step.isApart === true && step.via === 'direct'
      ? step.inputs.map((input) => [input])
      : [step.inputs])
      resultsOf(step, read(inputs), users).to(`${name}.out`)
  // Every version reads all inputs, so that each record is processed by the version that is running when it arrives.
  for (const input of INPUTS) read([input]).filter(() => false)
  return app
}

function resultsOf(
  { name, life, kind, via, late }: Step,
  input: Stream<string, number>,
  users: Table<string, string>,
): Stream<string, Result> | Table<string, Result> {
  const ids = via === 'direct' ? input : via === 'keyBy' ? input.keyBy((_, { key }) => key) : input.repartition(name)
  const aggregates = { ids: collect<number>() }
  if (kind === 'copy') return ids.map((id): Result => ({ life, ids: [id] }))
  if (kind === 'lookup')
    return ids.join(name, users, { kind: 'left' }, (id, user): Result => ({ life, ids: [id], user }))
  if (kind === 'total') return ids.aggregate(name, aggregates).map((total): Result => ({ life, ...total }))
  const windows = ids.window({ tumbling: '1m', late }).aggregate(name, aggregates, { emit: 'onClose' })
  return windows.map((window): Result => ({ life, ids: window.ids, start: window.start }))
}

export interface Change {
  readonly kind: 'none' | 'add' | 'remove' | 'rename' | 'reorder' | 'move' | 'input' | 'late' | 'parts'
  readonly program: Program
  /** Whether the manual guarantees that this change is accepted, given the right `dropState`. */
  readonly isSafe: boolean
}

/** There are only a few names, so that the names of dropped steps get reused. */
export const NAMES = ['p', 'q', 'r', 's', 't']

/** Generates random programs and their next versions. */
export class Changes {
  private readonly random: Random
  private incarnations = 0

  constructor(random: Random) {
    this.random = random
  }

  first(): Program {
    const one = [this.step([])]
    return this.random.chance(0.5) ? one : [...one, this.step(one)]
  }

  next(program: Program): Change {
    const { random } = this
    const step = random.pick(program)
    const changed = (change: Partial<Step>): Program =>
      program.map((other) => (other === step ? { ...other, ...change } : other))
    const kind = random.pick([
      ...(['none', 'rename', 'reorder', 'move', 'input', 'input', 'input'] as const),
      ...(program.length < 4 ? (['add', 'add'] as const) : []),
      ...(program.length > 1 ? (['remove', 'remove'] as const) : []),
      ...(step.kind === 'copy' && step.via === 'direct' && step.inputs.length > 1
        ? Array.from({ length: 8 }, () => 'parts' as const)
        : []),
      ...(step.kind === 'window' ? (['late', 'late', 'late', 'late'] as const) : []),
    ])
    const programs: Record<Change['kind'], () => Program> = {
      none: () => program,
      add: () => program.toSpliced(random.int(0, program.length), 0, this.step(program)),
      remove: () => program.filter((other) => other !== step),
      rename: () => changed({ name: this.freeName(program), life: ++this.incarnations }),
      reorder: () => program.toReversed(),
      move: () =>
        changed({ via: random.pick((['direct', 'keyBy', 'repartition'] as const).filter((via) => via !== step.via)) }),
      input: () =>
        changed({
          inputs: random.pick(
            SETS.filter(
              (inputs) => inputs.length !== step.inputs.length || !inputs.every((input) => step.inputs.includes(input)),
            ),
          ),
        }),
      parts: () => changed({ isApart: step.isApart !== true }),
      late: () => changed({ late: step.late + random.pick([5000, 10_000]) }),
    }
    const next = programs[kind]()
    const keepsInput = next.some(
      ({ life, inputs }) => life === step.life && inputs.some((input) => step.inputs.includes(input)),
    )
    return { kind, program: next, isSafe: kind !== 'move' && (kind !== 'input' || keepsInput || !hasState(step)) }
  }

  private step(others: Program): Step {
    const { random } = this
    return {
      name: this.freeName(others),
      life: ++this.incarnations,
      kind: random.pick(['total', 'total', 'window', 'window', 'lookup', 'copy']),
      inputs: random.pick(SETS),
      via: random.pick(['direct', 'direct', 'direct', 'keyBy', 'repartition']),
      late: random.pick([0, 10_000]),
    }
  }

  private freeName(program: Program): string {
    return this.random.pick(NAMES.filter((name) => program.every((step) => step.name !== name)).slice(0, 2))
  }
}

const SETS: readonly (readonly InputName[])[] = [['a'], ['b'], ['a', 'b'], ['b', 'a']]

import type { ConsumedRecord } from '@millrace/client'
import type { Input, Node, StepNode } from '../graph/node.ts'
import { inputsOf, type SubTopology } from '../graph/topology.ts'
import type { Row } from '../row.ts'
import type { EmitEach } from './step-context.ts'
import { PARTLY_EMITTED, type StepErrors } from './step-error.ts'
import type { TaskOptions } from './task-options.ts'

/** A fan-out can pause after this many items. Smaller fan-outs skip the overhead of pausing. */
const ITEMS_PER_STEP = 16

/** The step types that emit at most one row per input row, and do no work after emitting it. */
const ONE_TO_ONE: ReadonlySet<string> = new Set(['map', 'filter', 'peek', 'branch', 'keyBy', 'merge', 'lookup'])

/**
 * Spreads the emission of one record's results over several event loop turns. A large fan-out could otherwise block
 * heartbeats until the worker's session expires. The results still belong to one commit.
 *
 * A step may pause like this only if no other step still has to handle the same record. Such a step would run during
 * the pause, and its output would overtake the remaining results.
 */
export class FanOut {
  private readonly errors: StepErrors
  private readonly options: Pick<TaskOptions, 'host' | 'subTopology'>
  private paused: { readonly input: ConsumedRecord | null; readonly proceed: () => void } | null = null

  constructor(errors: StepErrors, options: Pick<TaskOptions, 'host' | 'subTopology'>) {
    this.errors = errors
    this.options = options
  }

  /** While a fan-out is paused, the host calls only `resume`, and step watermarks do not move. */
  get isPaused(): boolean {
    return this.paused !== null
  }

  resume(): void {
    const { errors, paused } = this
    this.paused = null
    if (paused !== null) errors.call(() => errors.within(paused.input, paused.proceed))
  }

  createEmitter(step: StepNode): EmitEach {
    const mayPause = comesLast(step, this.options.subTopology)
    return (row, items, emit) => {
      // Pause only if the user function returned an array, and copy that array first. During the pause, other tasks
      // call the same function, which may reuse its array or the state behind an iterator.
      if (mayPause && Array.isArray(items) && items.length > ITEMS_PER_STEP)
        return this.run(step, row, this.emitInTurns(row, [...items], emit))
      let hasEmitted = false
      try {
        for (const item of items) {
          emit(row, item)
          hasEmitted = true
        }
      } catch (error) {
        if (hasEmitted) PARTLY_EMITTED.add(row)
        throw error
      }
    }
  }

  private run(step: StepNode, row: Row, turns: Iterator<void>): void {
    if (turns.next().done === true) return
    const next = this.errors.guard(step.name, () => this.run(step, row, turns))
    this.paused = { input: this.errors.input, proceed: () => next(row, 0) }
  }

  private *emitInTurns<T>(row: Row, items: Iterable<T>, emit: (row: Row, item: T) => void): Generator<void> {
    let count = 0
    for (const item of items) {
      emit(row, item)
      if (++count % ITEMS_PER_STEP === 0 && this.options.host.mustPause?.() === true) yield
    }
  }
}

/** Whether this node is the last to handle each record. */
function comesLast(node: Node, subTopology: SubTopology): boolean {
  const { nodes, sources } = subTopology
  if (node.kind === 'source') return sources.findLast(({ topic }) => topic === node.topic) === node
  return node.inputs.every((input) => {
    const isSame = (other: Input): boolean => other.node === input.node && other.output === input.output
    const from = nodes.find(({ name }) => name === input.node) as Node
    if (from.kind === 'step' && !ONE_TO_ONE.has(from.type)) return false
    const isLast = nodes.findLast((other) => inputsOf(other).some(isSame)) === node
    return isLast && node.inputs.filter(isSame).length === 1 && comesLast(from, subTopology)
  })
}

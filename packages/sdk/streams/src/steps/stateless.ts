import type { OperatorFactory } from '../graph/node.ts'
import { refusePromise, Row, type RecordFunction } from '../row.ts'

/** Returns the result of a condition. Throws for a promise, which would always be truthy. */
export function isTrue(answer: boolean): boolean {
  refusePromise(answer, 'the result of the condition')
  return answer
}

export function map<K, V>(change: RecordFunction<K, V, unknown>): OperatorFactory {
  return (context) => {
    const emit = context.output()
    return (row) => emit(new Row(row.key, change(row.value as V, row as Row<K, V>), row))
  }
}

export function filter<K, V>(keep: RecordFunction<K, V, boolean>): OperatorFactory {
  return (context) => {
    const emit = context.output()
    return (row) => {
      if (isTrue(keep(row.value as V, row as Row<K, V>))) emit(row)
    }
  }
}

export function flatMap<K, V, R>(change: RecordFunction<K, V, Iterable<R>>): OperatorFactory {
  return (context) => {
    const emit = context.output()
    const emitValue = (row: Row, value: R): void => emit(new Row(row.key, value, row))
    return (row) => {
      const values = change(row.value as V, row as Row<K, V>)
      refusePromise(values, 'the result')
      context.emitEach(row, values, emitValue)
    }
  }
}

export function peek<K, V>(action: RecordFunction<K, V, unknown>): OperatorFactory {
  return (context) => {
    const emit = context.output()
    let hasWarned = false
    return (row) => {
      const result = action(row.value as V, row as Row<K, V>)
      if (context.warn === undefined) refusePromise(result, 'the result')
      else if (result instanceof Promise && !hasWarned) {
        hasWarned = true
        context.warn('peek returned a promise, which commits and onError ignore: move the call to mapAsync')
      }
      emit(row)
    }
  }
}

export function keyBy<K, V>(selectKey: RecordFunction<K, V, unknown>): OperatorFactory {
  return (context) => {
    const emit = context.output()
    return (row) => emit(new Row(selectKey(row.value as V, row as Row<K, V>), row.value, row))
  }
}

/** Routes each row to the first output whose condition holds, or to `rest` if none does. */
export function branch<K, V>(conditions: Readonly<Record<string, RecordFunction<K, V, boolean>>>): OperatorFactory {
  return (context) => {
    const branches = Object.entries(conditions).map(([name, holds]) => ({ holds, emit: context.output(name) }))
    const rest = context.output('rest')
    return (row) => {
      for (const { holds, emit } of branches) if (isTrue(holds(row.value as V, row as Row<K, V>))) return emit(row)
      rest(row)
    }
  }
}

/** Forwards the rows of all inputs to one output. */
export function merge(): OperatorFactory {
  return (context) => context.output()
}

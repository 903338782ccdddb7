import { sizeText } from '@millrace/base'
import type { BrokerLoad, ClusterView, Plan } from '@millrace/operations'
import { print, printJson } from '../output.ts'
import { printTable } from '../tables.ts'

/** Prints each broker's load before and after the moves, and how much data will be copied. */
export function printPlan(plan: Plan, view: ClusterView, json = false): void {
  const rows = plan.after.map(({ id, ...after }, at): Row => {
    const { replicas, bytes } = plan.before[at] as BrokerLoad
    return { id, before: { replicas, leaders: leadersNow(view, id), bytes }, after }
  })
  if (json) return printJson(planJson(plan, rows))
  const change = (before: number | string, after: number | string): string =>
    before === after ? String(before) : `${before} → ${after}`
  printTable(
    ['BROKER', 'REPLICAS', 'LEADERS', 'SIZE'],
    rows.map(({ id, before, after }) => [
      id,
      change(before.replicas, after.replicas),
      change(before.leaders, after.leaders),
      change(sizeText(before.bytes), sizeText(after.bytes)),
    ]),
  )
  const copied = plan.moves.filter(({ to, replicas }) => to.some((id) => !replicas.includes(id))).length
  const others = plan.moves.length - copied
  const led =
    others === 0 ? '' : ` ${partitionsText(others)} only get${others === 1 ? 's' : ''} another preferred leader.`
  print(`${partitionsText(copied)} to move, ${sizeText(plan.copiedBytes)} to copy.${led}\n`)
}

export function partitionsText(count: number): string {
  return count === 1 ? '1 partition' : `${count} partitions`
}

interface Row {
  readonly id: number
  readonly before: Omit<BrokerLoad, 'id'>
  readonly after: Omit<BrokerLoad, 'id'>
}

function planJson({ moves, copiedBytes }: Plan, rows: readonly Row[]): unknown {
  return {
    event: 'plan',
    copiedBytes,
    brokers: rows.map(({ id, before, after }) => ({ broker: id, before, after })),
    moves: moves.map(({ topic, partition, replicas, to, copiedBytes: bytes }) => {
      return { topic, partition, from: replicas, to, copiedBytes: bytes }
    }),
  }
}

/** Counts the partitions that a broker currently leads, whether or not it is their preferred leader. */
function leadersNow({ topics }: ClusterView, broker: number): number {
  return topics.reduce((sum, topic) => sum + topic.partitions.filter(({ leader }) => leader === broker).length, 0)
}

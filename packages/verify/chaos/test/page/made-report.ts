import { Draw } from '@millrace/base'
import { checkHistory, type Operation } from '@millrace/history-checker'
import { SeededRandom } from '@millrace/runtime'
import { type ChaosReport, FAULTS, type FaultRecord } from '../../src/types.ts'

const S = 1_000_000
const PARTITIONS = 6

export interface MadeReport {
  readonly seed: number
  readonly seconds: number
  readonly operationsPerSecond: number
  /** Whether the fake run loses some acknowledged records. */
  readonly loses: boolean
}

/** Generates a realistic report: clients write and read while nodes fail, with periods in which nothing succeeds. */
export function madeReport({ seed, seconds, operationsPerSecond, loses }: MadeReport): ChaosReport {
  const draw = new Draw(new SeededRandom(`report ${seed}`))
  const faults = madeFaults(draw, seconds * 0.9 * S)
  const history = madeHistory(draw, { seconds: seconds * 0.95, rate: operationsPerSecond, faults, loses })
  const succeeded = ({ startedUs, endedUs }: FaultRecord): number =>
    history.filter((entry) => entry.outcome === 'ok' && entry.endedUs > startedUs && entry.endedUs < endedUs).length
  return {
    verdict: loses ? 'failed' : 'passed',
    reasons: [],
    schedule: { minutes: seconds / 60, nodes: 3, kinds: FAULTS },
    seed,
    environment: 'namespaces',
    version: '0.1.0',
    startedMs: Date.UTC(2026, 0, 5, 22, 30),
    healedUs: seconds * 0.93 * S,
    readUs: seconds * S,
    faults: faults.map((fault) => ({ ...fault, succeeded: succeeded(fault) })),
    skipped: [{ kind: 'power-cut', reason: 'the nodes share the disk of this machine' }],
    history,
    violations: checkHistory(history),
  }
}

function madeFaults(draw: Draw, untilUs: number): FaultRecord[] {
  const faults: FaultRecord[] = []
  for (let startedUs = 8 * S; startedUs < untilUs; startedUs += draw.between(4, 25) * S) {
    const kind = draw.pick(FAULTS)
    const [one, other] = draw.pick([[1, 2] as const, [2, 3] as const, [3, 1] as const])
    const isNetwork = kind.startsWith('cut') || kind.endsWith('links')
    const majority = isNetwork || draw.chance(85)
    const detail = isNetwork ? `${one} ↔ ${other}` : majority ? `node ${one}` : `nodes ${one}, ${other}`
    const endedUs = Math.min(untilUs, startedUs + draw.between(3, 20) * S)
    faults.push({ kind, detail, startedUs, endedUs, majority, succeeded: 0 })
  }
  return faults
}

interface Load {
  readonly seconds: number
  readonly rate: number
  readonly faults: readonly FaultRecord[]
  readonly loses: boolean
}

function madeHistory(draw: Draw, { seconds, rate, faults, loses }: Load): Operation[] {
  const history: Operation[] = []
  const logs = Array.from({ length: PARTITIONS }, (): Operation['values'] => [])
  const positions = [0, 1, 2].map(() => logs.map(() => 0))
  let sent = 0
  for (let at = 0; at < seconds * rate; at++) {
    const invokedUs = Math.round((at * S) / rate)
    const stands = faults.some(
      ({ majority, startedUs, endedUs }) =>
        invokedUs > startedUs && invokedUs < Math.min(endedUs, startedUs + (majority ? 3 * S : Infinity)),
    )
    const partition = draw.between(0, PARTITIONS - 1)
    const log = logs[partition] as Operation['values']
    const common = { topic: 'writes', partition, invokedUs, endedUs: invokedUs + draw.between(800, 40_000) }
    const kind = draw.weighted({ send: 45, poll: 45, committed: 10 })
    if (stands && kind !== 'poll') {
      const outcome = draw.pick(['fail', 'info'] as const)
      const values = [{ value: `w1/${partition}:${at}`, offset: -1 }]
      if (kind === 'send') history.push({ ...common, client: `w1/${partition}`, kind, outcome, values, acks: -1 })
    } else if (kind === 'send') {
      const value = { value: `w1/${partition}:${at}`, offset: log.length }
      if (!loses || ++sent % 2_000 !== 300) log.push(value)
      history.push({ ...common, client: `w1/${partition}`, kind, outcome: 'ok', values: [value], acks: -1 })
    } else if (kind === 'committed')
      history.push({
        ...common,
        client: 'readers-offsets',
        kind,
        outcome: 'ok',
        values: [],
        group: 'readers',
        answer: -1,
      })
    else {
      const reader = draw.between(0, 2)
      const position = positions[reader] as number[]
      const from = position[partition] ?? 0
      const values = log.slice(from, from + 50)
      position[partition] = from + values.length
      if (values.length > 0) history.push({ ...common, client: `r${reader + 1}`, kind, outcome: 'ok', values, from })
    }
  }
  return history
}

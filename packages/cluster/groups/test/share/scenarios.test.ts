import { join } from 'node:path'
import { ErrorCode } from '@millrace/base'
import { expect, test } from 'vitest'
import { runTranscript } from '../../../raft/test/transcript.ts'
import type { Asked } from '../shard-harness.ts'
import { ShareWorld } from './world.ts'

const nameOf = (error: number): string => Object.entries(ErrorCode).find(([, code]) => code === error)?.[0] ?? ''

class Scenario {
  private readonly world = new ShareWorld()
  private change: Asked<{ readonly error: ErrorCode }> | null = null
  private shownRounds = new WeakSet<object>()

  run(command: string): string[] {
    const lines = this.execute(command.split(' '))
    this.world.harness.advance(0)
    for (const round of this.world.rounds.filter((candidate) => !this.shownRounds.has(candidate))) {
      this.shownRounds.add(round)
      lines.push(
        `store: ${round.changes.map((change) => `${change.action} ${change.partition} at ${change.startOffset}`).join(', ')}`,
      )
    }
    if (this.change?.waits === false) {
      lines.push(`operator: ${nameOf(this.change.response.error)}`)
      this.change = null
    }
    return lines
  }

  private execute([verb = '', first = '']: readonly string[]): string[] {
    const { world } = this
    const { harness } = world
    if (verb === 'join' || verb === 'beat' || verb === 'leave') {
      const response = world.beat(first, verb === 'join' ? ['t'] : null, verb === 'leave' ? -1 : undefined)
      const assigned = response.assignment?.flatMap(({ partitions }) => partitions)
      const text = `partitions ${JSON.stringify(assigned) ?? 'as before'}, next in ${response.heartbeatIntervalMs} ms`
      return [response.error === 0 && verb !== 'leave' ? text : nameOf(response.error)]
    }
    if (verb === 'state') return [harness.state]
    if (verb === 'others')
      return [harness.join().response.error, harness.beat('x').error, ...harness.commit({ 't:0': 1 })].map(nameOf)
    if (verb === 'partitions') harness.topics.set('t', Number(first))
    else if (verb === 'wait') harness.advance(Number(first))
    else if (verb === 'stored' || verb === 'failed') world.endRound({ fails: verb === 'failed' })
    else if (verb === 'failover') {
      world.rounds.length = 0
      harness.reload()
    } else this.change = world.change(verb, harness.topics.byName('t')?.id ?? '', Number(first))
    return []
  }
}

test.each(['share-assignment.txt', 'share-state-changes.txt'])('%s', (file) => {
  const scenario = new Scenario()
  const { expected, actual } = runTranscript(join(import.meta.dirname, '../scenarios', file), (command) =>
    scenario.run(command),
  )
  expect(actual).toBe(expected)
})

test('a group that empties after a slow clock was corrected is idle only from then on', () => {
  const world = new ShareWorld()
  const { harness } = world
  harness.wrongMs = 86_400_000
  world.beat('m', ['t'])
  world.beat('m', null, -1)
  harness.advance(0)
  expect(harness.shard.group('g')?.idleSinceMs).toBe(harness.wallMs)
})

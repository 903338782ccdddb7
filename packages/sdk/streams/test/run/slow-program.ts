// A program that takes 12 ms per record or per timer, and runs until it is killed.
import { type ConnectionOptions, json } from '@millrace/client'
import { type Stream, streams } from '@millrace/streams'
import { quickenHeartbeats } from './heartbeats.ts'

const [, , connection = '', stateDir = '', slow = ''] = process.argv
const clock = new Int32Array(new SharedArrayBuffer(4))
const work = (kind: string): void => void (kind === slow && Atomics.wait(clock, 0, 0, 12))
const app = streams('scores')
const events = app.stream('events', { value: json<number>() }) as Stream<string, number>
events
  .process('score', {
    onRecord(_, { timers }) {
      work('records')
      timers.set('score', 1000)
    },
    onTimer(_, { key }) {
      work('timers')
      return [key]
    },
  })
  .to('scores')
quickenHeartbeats(await app.run({ ...(JSON.parse(connection) as ConnectionOptions), stateDir, sessionTimeout: '6s' }))

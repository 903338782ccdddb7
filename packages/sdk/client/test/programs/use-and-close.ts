// Uses every part of a client and closes it. Afterwards nothing may keep the process running.
import { createClient } from '../../src/index.ts'

const [bootstrap = '', topic = ''] = process.argv.slice(2)
const client = createClient({ bootstrap: [bootstrap] })
const producer = client.producer({ lingerMs: 1 })
await producer.send({ topic, value: 'x' })
const reading = client.consumer({ assign: [{ topic }], maxWaitMs: 20_000 })[Symbol.asyncIterator]()
await reading.next()
const waiting = reading.next()
const unknown = client.producer().send({ topic: 'nowhere', value: 'x' })
unknown.catch(() => undefined)
await client.admin.listTopics()
await client.close({ timeoutMs: 10 })
await waiting
process.stdout.write('closed\n')
// Counts ticks, not time, because the machine may be busy.
let ticks = 0
setInterval(() => ++ticks === 200 && process.stdout.write('and still there\n'), 5).unref()

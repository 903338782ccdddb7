// Runs NEXMark queries with Millrace's streams library. Takes the same arguments and commands as `Nexmark.java`. The
// library runs with its default options, so the measurement includes the cost of tracking event time on idle inputs.
// With --declared, the partitioner of the input is declared.
import { createInterface } from 'node:readline'
import { parseArgs } from 'node:util'
import { streams, type Worker } from '@millrace/streams'
import { QUERIES } from '../../../../packages/sdk/streams/test/nexmark/queries.ts'

const { values, positionals } = parseArgs({ options: { declared: { type: 'boolean' } }, allowPositionals: true })
const [stateDir = '', bootstrap = ''] = positionals
let worker: Worker | undefined
for await (const line of createInterface(process.stdin))
  if (line === 'stop') {
    await worker?.close()
    process.stdout.write('stopped\n')
  } else {
    const [name = '', query = ''] = line.split(' ')
    const app = streams(name)
    QUERIES[query]?.(app, values.declared === true ? { partitioner: 'murmur2' } : {})
    worker = await app.run({ bootstrap: [bootstrap], stateDir })
    process.stdout.write('running\n')
  }

// Appends to a file until the process's file size limit causes a short write. Prints the result.
import { readFileSync, statSync } from 'node:fs'
import type { File } from '@millrace/base'
import { awaitCall, untilReal } from '../contract/contract-case.ts'
import { NodeDisk } from '../../src/disk/node-disk.ts'

const path = process.argv[2] as string
const file = await awaitCall<File>({ until: untilReal, end: async () => {} }, (done) =>
  new NodeDisk().open(path, 'create', done),
)
const failures: { code: string; size: number; onDisk: number }[] = []
for (let at = 0; failures.length < 2 && at < 100; at++) {
  try {
    file.appendBlocking([new Uint8Array(700).fill(at), new Uint8Array(300).fill(at)])
  } catch (error) {
    failures.push({ code: (error as { code: string }).code, size: file.size, onDisk: statSync(path).size })
  }
}
file.truncateBlocking(1500)
file.appendBlocking([new Uint8Array(10).fill(0xee)])
process.stdout.write(JSON.stringify({ failures, tail: readFileSync(path).subarray(1498).toString('hex') }))

// Makes a blocking write in a process that gets no memory for WebAssembly, as under `ulimit -v`.
import { NodeDisk } from '../../src/disk/node-disk.ts'

Object.defineProperty(Reflect.get(globalThis, 'WebAssembly'), 'Memory', {
  value: function () {
    throw new RangeError('could not allocate memory')
  },
})
const file = new NodeDisk().openNow(process.argv[2] as string, 'overwrite')
file.writeBlocking?.(0, [Buffer.alloc(8192, 1)], (error, blockedUs) => {
  process.stdout.write(JSON.stringify({ error, blockedUs }))
})

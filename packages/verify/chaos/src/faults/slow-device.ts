import { MillraceError } from '@millrace/base'
import { spawn } from 'node:child_process'
import { once } from 'node:events'

/** The source under which the mount table lists a slow device. */
export const SLOW_DEVICE = 'millrace-chaos'

/**
 * A Python script that mounts a FUSE file over a disk image, and passes reads and writes on to the image. It responds
 * after the number of milliseconds that it last read from stdin, and exits when stdin is closed or the file is
 * unmounted. It speaks the protocol of `linux/fuse.h` itself, so it needs neither libfuse nor `dm-delay`.
 */
const SERVER = `import collections, ctypes, errno, os, select, struct, sys, time
GETATTR, OPEN, READ, WRITE, INIT, UNANSWERED = 3, 14, 15, 16, 26, (2, 36, 42)
ASYNC_READ, BIG_WRITES, ASYNC_DIO, MAX_PAGES, MAX_BYTES = 1, 1 << 5, 1 << 15, 1 << 22, 1 << 18
image, fuse = os.open(sys.argv[1], os.O_RDWR), os.open('/dev/fuse', os.O_RDWR)
options = b'fd=%d,rootmode=100000,user_id=0,group_id=0' % fuse
if ctypes.CDLL(None).mount(b'${SLOW_DEVICE}', os.fsencode(sys.argv[1]), b'fuse', 0, options): sys.exit(1)
request, waiting, delay = memoryview(bytearray(2 * MAX_BYTES)), collections.deque(), 0
def respond(unique, body, error=0): os.writev(fuse, [struct.pack('IiQ', 16 + len(body), -error, unique), body])
def serve():
    os.readv(fuse, [request])
    opcode, unique, at, size = struct.unpack_from('4xIQ32xQI', request)
    if opcode == READ: waiting.append((time.monotonic(), unique, os.pread(image, size, at)))
    elif opcode == WRITE:
        waiting.append((time.monotonic(), unique, struct.pack('I4x', os.pwrite(image, request[80:80 + size], at))))
    elif opcode == INIT:
        flags = ASYNC_READ | BIG_WRITES | ASYNC_DIO | MAX_PAGES
        respond(unique, struct.pack('4I2H2IH34x', 7, 28, 0, flags, 64, 64, MAX_BYTES, 1, 64))
    elif opcode == GETATTR:
        respond(unique, struct.pack('Q8x2Q44x2I20x', 86400, 1, os.fstat(image).st_size, 0o100600, 1))
    elif opcode == OPEN: respond(unique, bytes(16))
    elif opcode not in UNANSWERED: respond(unique, b'', errno.ENOSYS)
os.write(1, b'ready')
try:
    while True:
        wait = max(0, waiting[0][0] + delay - time.monotonic()) if waiting else None
        readable = select.select([fuse, 0], [], [], wait)[0]
        if 0 in readable: delay = float((os.read(0, 4096) or sys.exit()).split()[-1]) / 1000
        if fuse in readable: serve()
        while waiting and waiting[0][0] + delay <= time.monotonic(): respond(*waiting.popleft()[1:])
except OSError as error:
    if error.errno not in (errno.ENODEV, errno.ENOENT): raise
`

/**
 * Puts an adjustable delay in front of a disk image, so that its loop device acts like a slow network volume. Resolves
 * with the function that sets the delay. Needs root on Linux.
 */
export async function mountSlowDevice(image: string): Promise<(delayMs: number) => void> {
  // The child gets its own process group, so that Ctrl-C does not reach it.
  const child = spawn('python3', ['-c', SERVER, image], { stdio: ['pipe', 'pipe', 'inherit'], detached: true })
  if (!(await Promise.race([once(child.stdout, 'data').then(() => true), once(child, 'exit').then(() => false)])))
    throw new MillraceError('IO_FAILED', `FUSE could not be mounted over ${image}, so the disk cannot be slowed.`, {
      fix: 'Use --in processes.',
    })
  child.stdout.destroy()
  child.unref()
  // If the child has exited, the node reports the failed disk.
  child.stdin.on('error', () => {})
  return (delayMs) => void child.stdin.write(`${delayMs}\n`)
}

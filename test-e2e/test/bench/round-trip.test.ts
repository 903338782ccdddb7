import { expect, test } from 'vitest'
import { drawTimelines } from '../../src/bench/round-trip/picture.ts'
import { summarize } from '../../src/bench/round-trip/timeline.ts'
import { parseSpans } from '../../src/bench/round-trip/trace.ts'

const SOCKET = 9
/** Process and thread, system call, descriptor, start and end. */
const CALLS = [
  ['1/1', 'epoll_pwait', 3, 100, 110],
  ['1/1', 'read', SOCKET, 111, 112],
  ['1/1', 'writev', SOCKET, 120, 125],
  ['1/1', 'epoll_pwait', 3, 126, 170],
  ['1/5', 'pwritev', 4, 130, 150],
  ['2/2', 'read', SOCKET, 131, 132],
  ['2/6', 'pwrite64', 4, 140, 160],
  ['2/2', 'read', 5, 161, 162],
  ['2/2', 'write', SOCKET, 165, 166],
  ['1/1', 'write', SOCKET, 180, 181],
  ['1/1', 'epoll_pwait', 3, 195, 300],
] as const

test('the output of perf becomes the timeline of a round trip', () => {
  const lines = CALLS.flatMap(([thread, call, fd, start, end]) => [
    ` ${thread}  0.000${start}:  syscalls:sys_enter_${call}: fd: 0x0000000${fd}, buf: 0x7f`,
    ` ${thread}  0.000${end}:   syscalls:sys_exit_${call}: 0x1`,
  ])
  const spans = parseSpans(lines.join('\n'), [1, 2], (_pid, fd) => fd === SOCKET)
  const summary = summarize([{ startUs: 100, endUs: 190 }], spans)
  expect(summary).toMatchObject({ turns: 2, milestonesUs: [12, 20, 30, 32, 40, 60, 65, 80] })
  expect(drawTimelines([{ title: 'Millrace', ...summary }])).toContain('Millrace: 90 µs')
})

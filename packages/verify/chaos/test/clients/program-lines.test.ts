import { expect, test } from 'vitest'
import { ProgramLines } from '../../src/clients/program-lines.ts'
import { Recorder } from '../../src/clients/recorder.ts'

function parse(...pieces: readonly string[]): Recorder {
  const recorder = new Recorder(() => 7)
  const lines = new ProgramLines(recorder)
  for (const piece of pieces) lines.add(piece)
  return recorder
}

test('lines become operations, even with a byte order mark, CRLF, empty lines and breaks between pieces', () => {
  const { history } = parse(
    '\uFEFF{"send":"a"}\r\n\n{"send":"b","cli',
    'ent":"p2"}\n{"ack":"a"}\n{"fail":"b"}\n{"read":"a"}\n{"ack":',
  )
  expect(history.map(({ client, kind, outcome, values }) => [client, kind, outcome, values[0]?.value])).toEqual([
    ['workload', 'send', 'ok', 'a'],
    ['p2', 'send', 'info', 'b'],
    ['workload', 'poll', 'ok', 'a'],
  ])
})

test.each([
  ['connected\n', 'it is not JSON'],
  ['null\n', 'it must have one of'],
  ['{"send":1}\n', 'it must have one of'],
  ['{"send":"b","ack":"b"}\n', 'it must have one of'],
  ['{"send":"a"}\n', 'values must be unique'],
  ['{"ack":"b"}\n', 'no "send" line'],
  ['x'.repeat(70_000), 'more than 65536 characters'],
])('a bad line is refused with its number: %#', (line, problem) => {
  expect(() => parse('{"send":"a"}\n', line)).toThrow(new RegExp(`^Line 2 .*${problem}`))
})

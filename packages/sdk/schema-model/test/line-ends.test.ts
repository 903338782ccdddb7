import { expect, it } from 'vitest'
import { parseProto, readAvro } from '../src/index.ts'

const PROTO = `syntax = "proto3";
message Order {
  int32 id = 1; // The key.
}
/* Paid
 * in cents. */
// Since May.
message Payment { int64 cents = 1; }
`

it.each(['\r\n', '\r'])('a schema with the line end %j is the same as with LF', (end) => {
  expect(parseProto(PROTO.replaceAll('\n', end))).toEqual(parseProto(PROTO))
  expect(() => parseProto(`${PROTO}message {}`.replaceAll('\n', end))).toThrow('line 9, column 9')
  expect(readAvro(`// A licence.${end}"string"`, [])).toEqual(readAvro('"string"', []))
})

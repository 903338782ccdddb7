import descriptor from 'protobufjs/ext/descriptor.js'
import { expect, test } from 'vitest'
import { parseProto, readProtobuf } from '../src/index.ts'

test.each([
  ['message A { int32 a = ; }', 'line 1, column 23 of the .proto file: expected the number of the field, found ";"'],
  ['message A {\n  int32 = 1;', 'line 2, column 9'],
  ['message A {', 'expected a field or a declaration, found the end'],
  ['nonsense', 'expected one of syntax, edition, package'],
  ['option a = "b', 'found "\\""'],
  [' ', 'the schema is empty'],
])('%j is refused', (text, error) => {
  expect(() => readProtobuf(text, [], () => descriptor.FileDescriptorProto)).toThrow(error)
})

test('a field has the comments before it and after it in the same line', () => {
  const [type] = parseProto('message A {\n  // before\n  int32 a = 1; // behind\n\n  int32 b = 2;\n}').types
  expect(type?.kind === 'message' ? type.fields.map(({ comment }) => comment) : []).toEqual(['before\nbehind', ''])
})

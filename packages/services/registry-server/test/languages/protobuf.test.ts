import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import descriptor from 'protobufjs/ext/descriptor.js'
import { describe, expect, test } from 'vitest'
import { protobuf } from '../../src/languages/protobuf/protobuf.ts'

const SYNTAX = 'syntax = "proto3"; '

function golden(name: string): Buffer {
  return readFileSync(join(import.meta.dirname, '..', 'golden', name))
}

/** Returns the type and path of each incompatibility. */
function problems(writer: string, reader: string): readonly string[] {
  const found = protobuf.parse(reader, []).problems(protobuf.parse(writer, []))
  return found.map(({ type, path }) => `${type} ${path}`)
}

function message(content: string): string {
  return `${SYNTAX}message A { ${content} }`
}

describe('the text of a .proto file', () => {
  test.each(['shop.proto', 'old.proto'])('%s stays as the registry wrote it', (name) => {
    const text = golden(name).toString()
    expect(protobuf.parse(text, []).canonical).toBe(text)
  })

  test('keeps export and local', () => {
    const { canonical } = protobuf.parse('edition = "2024"; export message A { local enum E { X = 0; } }', [])
    expect(canonical).toMatch(/export message A \{\s+local enum E \{/)
  })

  test('may have the escapes of C', () => {
    const given = String.raw`syntax = "proto3"; option java_package = "\x61\142\u00fc\U0001F600\n";`
    expect(protobuf.parse(given, []).canonical).toContain(String.raw`option java_package = "abü😀\n";`)
  })

  test.each([
    ['string', '"a\u2028b"'],
    ['double', '-0'],
    ['int32', '09'],
  ])('keeps the %s default %j', (type, value) => {
    const schema = protobuf.parse(`message A { optional ${type} a = 1 [default = ${value}]; }`, [])
    for (const text of [schema.canonical, schema.normalized]) expect(text).toContain(`[default = ${value}]`)
  })

  test('is formatted as in Confluent’s registry', () => {
    const given = `
      // Not part of a declaration.
      syntax = 'proto3'; package a.b;import "x.proto";
      /* An order
       * of a customer. */
      message Order { int64 id = 0x1; /* behind */ oneof x { string a=2; } enum E { Z = 0; } reserved 4; }
      extend google.protobuf.FieldOptions { string note = 50000 [(rule) = { min: 1, inner { text: "a" } }]; }`
    expect(protobuf.parse(given, []).canonical).toBe(`syntax = "proto3";
package a.b;

import "x.proto";

// An order
// of a customer.
message Order {
  reserved 4;

  // behind
  int64 id = 1;

  oneof x {
    string a = 2;
  }

  enum E {
    Z = 0;
  }
}

extend google.protobuf.FieldOptions {
  string note = 50000 [(rule) = {
    min: 1,
    inner: {
      text: "a"
    }
  }];
}
`)
  })

  test('is the same for files that mean the same, if it is normalized', () => {
    const one = `${SYNTAX} package a; import "b.proto"; import "a.proto"; option go_package = "x"; option java_package = "y";
      message M { Inner i = 2; string s = 1 [json_name = "s", deprecated = true]; map<string, Inner> m = 3; message Inner {} }`
    const other = `${SYNTAX} package a; import "a.proto"; import "b.proto"; option java_package = "y"; option go_package = "x";
      // A comment.
      message M { string s = 1 [deprecated = true]; .a.M.Inner i = 2; repeated M.MEntry m = 3; message Inner {}
        message MEntry { option map_entry = true; string key = 1; Inner value = 2; } }`
    expect(protobuf.parse(one, []).normalized).toBe(protobuf.parse(other, []).normalized)
    expect(protobuf.parse(one, []).canonical).not.toBe(protobuf.parse(other, []).canonical)
  })

  test('can do without extensions', () => {
    const options = '[(note) = "x", deprecated = true]'
    const text = `import "a.proto"; message A { int32 a = 1 ${options}; } extend A { int32 b = 2; }`
    expect(protobuf.parse(text, []).formatted('ignore_extensions')).toBe(
      '\nimport "a.proto";\n\nmessage A {\n  int32 a = 1 [deprecated = true];\n}\n',
    )
  })

  test('may contain anything that Confluent’s registry accepts', () => {
    for (const content of ['string a = 1; int32 b = 1;', 'Unknown a = 1;', 'optional group X = 1 { }'])
      expect(protobuf.parse(`import "missing.proto"; message A { ${content} }`, []).name).toBe('A')
  })
})

describe('the compiled form', () => {
  test.each(['shop', 'old', 'tagged'])('of %s.proto is that of protoc', (name) => {
    const schema = protobuf.parse(golden(`${name}.proto`).toString(), [])
    const { FileDescriptorProto, FileDescriptorSet } = descriptor
    const set = FileDescriptorSet.toObject(FileDescriptorSet.decode(golden(`${name}.bin`))) as { file: object[] }
    const bytes = Buffer.from(schema.formatted('serialized') ?? '', 'base64')
    const compiled = FileDescriptorProto.toObject(FileDescriptorProto.decode(bytes))
    expect({ ...compiled, name: `${name}.proto` }).toEqual(set.file[0])
  })

  test('can be registered instead of the text', () => {
    const schema = protobuf.parse(golden('shop.proto').toString(), [])
    const compiled = protobuf.parse(schema.formatted('serialized') ?? '', [])
    expect(compiled.normalized).toBe(schema.normalized)
    expect([...compiled.problems(schema), ...schema.problems(compiled)]).toEqual([])
    // The text must use `map<…>`, because Go's parser rejects explicit map entry messages.
    expect(compiled.canonical).toMatch(/\n {2}map<string, [\w.]+> items_by_name = 3;\n/)
    expect(compiled.canonical).not.toContain('Entry')
  })

  test.each(['A B MEntry', 'A MEntry B', 'MEntry A B'])('keeps the indexes of the nested messages %s', (order) => {
    const { FileDescriptorProto } = descriptor
    const field = ['key', 'value'].map((name, at) => ({ name, number: at + 1, type: 9, label: 1 }))
    const nestedType = order
      .split(' ')
      .map((name) => (name === 'MEntry' ? { name, field, options: { mapEntry: true } } : { name }))
    const map = { name: 'm', number: 1, type: 11, label: 3, typeName: '.Outer.MEntry' }
    const file = { syntax: 'proto3', messageType: [{ name: 'Outer', field: [map], nestedType }] }
    const given = Buffer.from(FileDescriptorProto.encode(FileDescriptorProto.fromObject(file)).finish())
    const stored = protobuf.parse(protobuf.parse(given.toString('base64'), []).canonical, [])
    const returned = FileDescriptorProto.decode(Buffer.from(stored.formatted('serialized') ?? '', 'base64'))
    expect(returned).toMatchObject({ messageType: [{ nestedType: nestedType.map(({ name }) => ({ name })) }] })
  })

  test('keeps the tags by which clients encrypt fields, in the text as well', () => {
    const { FileDescriptorProto, FileDescriptorSet } = descriptor
    const set = FileDescriptorSet.toObject(FileDescriptorSet.decode(golden('tagged.bin'))) as { file: [object] }
    const bytes = FileDescriptorProto.encode(FileDescriptorProto.fromObject(set.file[0])).finish()
    const compiled = protobuf.parse(Buffer.from(bytes).toString('base64'), [])
    const text = golden('tagged.proto').toString()
    expect(compiled.canonical).toBe(text.replace('  Kind kind', '  .shop.Customer.Kind kind'))
    const members = text.replace(
      / = \{\s*tags: \[\s*("PII"),\s*("MAIL")\s*\]\s*\}/,
      '.tags = $1, (confluent.field_meta).tags = $2',
    )
    expect(members).toContain('(confluent.field_meta).tags = "PII"')
    for (const variant of [text, members]) expect(protobuf.parse(variant, []).normalized).toBe(compiled.normalized)
  })

  test('may have only extensions, such as those that others import for their options', () => {
    const { FileDescriptorProto } = descriptor
    const extendee = '.google.protobuf.FieldOptions'
    const extension = [{ name: 'note', number: 50_000, type: 9, label: 1, extendee }]
    const file = FileDescriptorProto.create({ name: 'a.proto', syntax: 'proto3', extension })
    const text = Buffer.from(FileDescriptorProto.encode(file).finish()).toString('base64')
    expect(protobuf.parse(text, []).canonical).toContain('extend .google.protobuf.FieldOptions {')
  })

  test('names types of imported files in full', () => {
    const money = { name: 'money.proto', schema: `${SYNTAX}package pay; message Money {}`, references: [] }
    const text = `${SYNTAX}package pay; import "money.proto"; import "google/type/date.proto"; message A { Money m = 1; google.type.Date d = 2; }`
    const bytes = Buffer.from(protobuf.parse(text, [money]).formatted('serialized') ?? '', 'base64')
    const { messageType } = descriptor.FileDescriptorProto.decode(bytes) as unknown as {
      messageType: { field: { typeName: string }[] }[]
    }
    expect(messageType[0]?.field.map(({ typeName }) => typeName)).toEqual(['.pay.Money', '.google.type.Date'])
  })
})

describe('a reader', () => {
  test.each([
    ['a new field', 'int32 a = 1;', 'int32 a = 1; string b = 2;'],
    ['a field less', 'int32 a = 1; string b = 2;', 'int32 a = 1;'],
    ['another name', 'int32 a = 1;', 'int32 b = 1;'],
    ['a number of the same form', 'int32 a = 1;', 'uint64 a = 1;'],
    ['bytes for text', 'string a = 1;', 'bytes a = 1;'],
    ['a number for an enum', 'E a = 1; enum E { Z = 0; }', 'int32 a = 1;'],
    ['a list of texts', 'string a = 1;', 'repeated string a = 1;'],
    [
      'a single field in a new oneof',
      'int32 a = 1; int32 b = 2;',
      'int32 a = 1; oneof o { int32 b = 2; int32 c = 3; }',
    ],
    ['a larger oneof', 'oneof o { int32 a = 1; }', 'oneof o { int32 a = 1; int32 b = 2; }'],
  ])('may have %s', (_, writer, reader) => {
    expect(problems(message(writer), message(reader))).toEqual([])
  })

  test.each([
    ['int32 a = 1;', 'sint32 a = 1;', ['FIELD_SCALAR_KIND_CHANGED #/A/1']],
    ['int32 a = 1;', 'repeated int32 a = 1;', ['FIELD_NUMERIC_LABEL_CHANGED #/A/1']],
    ['map<string, int32> a = 1;', 'map<string, string> a = 1;', ['FIELD_SCALAR_KIND_CHANGED #/A/1']],
    ['map<string, int32> a = 1;', 'int32 a = 1;', ['FIELD_KIND_CHANGED #/A/1']],
    ['B a = 1; message B {}', 'C a = 1; message B {} message C {}', ['FIELD_NAMED_TYPE_CHANGED #/A/1']],
    ['B a = 1; message B {}', '', ['MESSAGE_REMOVED #/A/B']],
    [
      'B a = 1; message B { int32 b = 7; }',
      'B a = 1; message B { string b = 7; }',
      ['FIELD_SCALAR_KIND_CHANGED #/A/B/7'],
    ],
    ['oneof o { int32 a = 1; int32 b = 2; }', 'oneof o { int32 a = 1; }', ['ONEOF_FIELD_REMOVED #/A/o/2']],
    ['oneof o { int32 a = 1; int32 b = 2; }', 'oneof p { int32 a = 1; }', ['ONEOF_FIELD_REMOVED #/A/o/2']],
    ['int32 a = 1; int32 b = 2;', 'oneof o { int32 a = 1; int32 b = 2; }', ['MULTIPLE_FIELDS_MOVED_TO_ONEOF #/A/o']],
    [
      'int32 a = 1; oneof o { int32 b = 2; }',
      'oneof o { int32 a = 1; int32 b = 2; }',
      ['FIELD_MOVED_TO_EXISTING_ONEOF #/A/o'],
    ],
    [
      'oneof o { int32 a = 1; } oneof p { int32 b = 2; }',
      'oneof p { int32 a = 1; int32 b = 2; }',
      ['FIELD_MOVED_TO_EXISTING_ONEOF #/A/p'],
    ],
    ['optional int32 a = 1;', 'required int32 a = 1;', ['REQUIRED_FIELD_ADDED #/A/1']],
    ['required int32 a = 1;', '', ['REQUIRED_FIELD_REMOVED #/A/1']],
  ])('cannot read %j as %j', (writer, reader, expected) => {
    expect(problems(message(writer), message(reader))).toEqual(expected)
  })

  test('must have the same package, but may find types in others', () => {
    expect(problems('package a; message A {}', 'package b; message A {}')).toEqual(['PACKAGE_CHANGED #/'])
    const parse = (space: string, type: string) => {
      const used = { name: 'u.proto', schema: `package ${space}; message U { ${type} x = 1; }`, references: [] }
      return protobuf.parse(`import "u.proto"; message A { ${space}.U u = 1; }`, [used])
    }
    expect(parse('b', 'optional int32').problems(parse('a', 'optional int32'))).toEqual([])
    const found = parse('b', 'optional string').problems(parse('a', 'optional int32'))
    expect(found.map(({ path }) => path)).toEqual(['#/U/1', '#/A/1'])
    expect(found[0]?.description).toBe('the field x is string for the reader and int32 for the writer')
  })
})

test.each([
  ['bytes', String.raw`"\xff"`, String.raw`\377`],
  ['bytes', '"ÿ"', String.raw`\303\277`],
  ['bytes', String.raw`"\\377\u00ff" '\377'`, String.raw`\\377\303\277\377`],
  ['string', String.raw`"\303" "\xa9é"`, 'éé'],
  ['string', String.raw`"é\ud83d\ude00"`, 'é😀'],
])('the default of %s %s is that of protoc, also after compiling', (type, written, defaultValue) => {
  const { canonical } = protobuf.parse(`message A { optional ${type} a = 1 [default = ${written}]; }`, [])
  const compiled = (text: string): string => protobuf.parse(text, []).formatted('serialized') ?? ''
  const again = compiled(protobuf.parse(compiled(canonical), []).canonical)
  for (const file of [compiled(canonical), again])
    expect(descriptor.FileDescriptorProto.decode(Buffer.from(file, 'base64'))).toMatchObject({
      messageType: [{ field: [{ defaultValue }] }],
    })
})

import type { ConfigKeys, ConfigOf } from '../config.ts'
import { REGISTRY_CONFIG } from './schema-ids.ts'

export const PROTOBUF_CONFIG = {
  ...REGISTRY_CONFIG,
  'optional.for.nullables': {
    type: 'BOOLEAN',
    default: null,
    doc: 'Declare nullable fields as optional. With false, a null becomes 0, false or an empty string. Default: declare them so, except those that the subject already has without the label, and reject a null there.',
  },
  'wrapper.for.nullables': {
    type: 'BOOLEAN',
    default: false,
    doc: 'Declare nullable fields as wrapper messages such as google.protobuf.StringValue.',
  },
  'zero.for.null.elements': {
    type: 'BOOLEAN',
    default: false,
    doc: 'Write a null list or map as an empty one, and a null in a list as 0, false or an empty value. Otherwise the record fails.',
  },
  'wrapper.for.raw.primitives': {
    type: 'BOOLEAN',
    default: true,
    doc: 'Read a message such as google.protobuf.StringValue as its value.',
  },
  'enhanced.protobuf.schema.support': {
    type: 'BOOLEAN',
    default: false,
    doc: 'Name structs with the package of their message.',
  },
  'int.for.enums': { type: 'BOOLEAN', default: false, doc: 'Read the values of enums as numbers.' },
  'optional.for.proto2': { type: 'BOOLEAN', default: true, doc: 'Read missing optional fields of proto2 as null.' },
  'generate.index.for.unions': {
    type: 'BOOLEAN',
    default: true,
    doc: 'Add a number to the names of fields for a oneof, such as payment_0.',
  },
  'flatten.unions': { type: 'BOOLEAN', default: false, doc: 'Read the members of a oneof as fields of the message.' },
  'scrub.invalid.names': {
    type: 'BOOLEAN',
    default: true,
    doc: 'It has no effect: names that Protobuf does not allow are always changed.',
  },
} as const satisfies ConfigKeys

export type ProtobufConfig = ConfigOf<typeof PROTOBUF_CONFIG>

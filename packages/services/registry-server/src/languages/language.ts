import { avro } from './avro/avro.ts'
import { jsonSchema } from './json-schema/json-schema.ts'
import type { Language, SchemaType } from './parsed-schema.ts'
import { protobuf } from './protobuf/protobuf.ts'

export { InvalidSchema } from './parsed-schema.ts'
export type { Incompatibility, Language, ParsedSchema, ResolvedReference, SchemaType } from './parsed-schema.ts'

export const LANGUAGES: Readonly<Record<SchemaType, Language>> = { AVRO: avro, JSON: jsonSchema, PROTOBUF: protobuf }

/** An Avro schema as a literal, from which the type of its values is inferred. */
export type AvroSchema =
  | string
  | readonly AvroSchema[]
  | { readonly type: AvroSchema; readonly [attribute: string]: unknown }

interface AvroPrimitives {
  null: null
  boolean: boolean
  int: number
  long: number | bigint
  float: number
  double: number
  bytes: Buffer
  string: string
}

interface AvroLogicalTypes {
  decimal: string
  date: Date
  'timestamp-millis': Date
  'timestamp-micros': Date
}

/**
 * Infers the value type of an Avro schema. The result is `unknown` for non-literal schemas, references to named types,
 * and unions other than nullable types.
 */
export type AvroValue<S> = unknown extends S ? unknown : KnownAvroValue<S>

type KnownAvroValue<S> = S extends keyof AvroPrimitives
  ? AvroPrimitives[S]
  : S extends readonly ['null', infer Branch] | readonly [infer Branch, 'null']
    ? AvroValue<Branch> | null
    : S extends { readonly logicalType: infer L extends keyof AvroLogicalTypes }
      ? AvroLogicalTypes[L]
      : S extends { readonly type: 'record'; readonly fields: readonly (infer Field)[] }
        ? AvroRecord<Field>
        : S extends { readonly type: 'enum'; readonly symbols: readonly (infer Symbol)[] }
          ? Symbol
          : S extends { readonly type: 'array'; readonly items: infer Items }
            ? AvroValue<Items>[]
            : S extends { readonly type: 'map'; readonly values: infer Values }
              ? Record<string, AvroValue<Values>>
              : S extends { readonly type: 'fixed' }
                ? Buffer
                : S extends { readonly type: infer Type }
                  ? AvroValue<Type>
                  : unknown

type AvroRecord<Field> = {
  [F in Field as F extends { readonly name: infer Name extends string } ? Name : never]: F extends {
    readonly type: infer Type
  }
    ? AvroValue<Type>
    : never
}

interface JsonPrimitives {
  null: null
  boolean: boolean
  integer: number
  number: number
  string: string
}

/**
 * Infers the value type of a literal JSON schema from `type`, `enum`, `const`, `properties` and `items`. Integers are
 * typed as `number`, although very large ones are decoded as bigint.
 */
export type JsonValue<S> = unknown extends S ? unknown : KnownJsonValue<S>

type KnownJsonValue<S> = S extends { readonly const: infer Value }
  ? Value
  : S extends { readonly enum: readonly (infer Value)[] }
    ? Value
    : S extends { readonly type: infer Type extends keyof JsonPrimitives }
      ? JsonPrimitives[Type]
      : S extends { readonly type: 'array'; readonly items: infer Items }
        ? JsonValue<Items>[]
        : S extends { readonly type: 'object'; readonly properties: infer Properties }
          ? JsonObject<Properties, S extends { readonly required: readonly (infer Name)[] } ? Name : never>
          : unknown

type JsonObject<Properties, Required> = {
  -readonly [Name in keyof Properties as Name extends Required ? Name : never]: JsonValue<Properties[Name]>
} & { -readonly [Name in keyof Properties as Name extends Required ? never : Name]?: JsonValue<Properties[Name]> }

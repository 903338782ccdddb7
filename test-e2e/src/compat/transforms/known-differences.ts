// The differences that are kept, because Java's result loses or invents data, or because changing ours would break the
// schemas or consumers of released connectors. docs/reference/connect/converters.md has the main ones for users.
import type { Case } from '../../../../packages/connect/connect/test/transforms/own-outcome.ts'
import type { Difference } from './outcomes.ts'

interface KnownDifference {
  readonly reason: string
  readonly classes: RegExp
  readonly explains: (difference: Difference, testCase: Case) => boolean
}

type Explains = KnownDifference['explains']

const known = (reason: string, classes: RegExp, explains: Explains): KnownDifference => ({ reason, classes, explains })
const javaRefuses =
  (message: RegExp): Explains =>
  ({ path, own, java }) =>
    path === 'outcome' && (own === 'kept' || own === 'dropped') && message.test(String(java))
const weRefuse =
  (message: RegExp): Explains =>
  ({ path, own }) =>
    path === 'outcome' && String(own).startsWith('refused') && message.test(String(own))
const input = ({ type, record }: Case): string => (type.endsWith('$Key') ? record.key : record.value) ?? ''
const isSchemaless = (testCase: Case): boolean => input(testCase).startsWith('{"schema":null')

/** Explains another time, if the format and the input match. */
const otherTime =
  (format: RegExp, data: RegExp): Explains =>
  ({ path }, testCase) =>
    /payload(\.at)?$/.test(path) && format.test(testCase.settings['format'] ?? '') && data.test(input(testCase))

/** Whether Java has written a default of the input where we have kept a null. */
const keepsNull: Explains = ({ own, java }, { record }) =>
  own === null &&
  `${record.key}${record.value}`.includes(
    `"default":${JSON.stringify((java as { payload?: unknown } | undefined)?.payload ?? java)}`,
  )

const ACCEPTED = [
  known(
    'logical types and padded or hexadecimal numbers can be cast',
    /Cast/,
    javaRefuses(/Invalid type for|Invalid default|Value \(( 7|0x10)\)/),
  ),
  known('maps pass through', /Flatten/, javaRefuses(/does not support MAP/)),
  known(
    'tombstones pass through, and decimals and times can be masked',
    /MaskField/,
    javaRefuses(/found: null|mismatching scale|java.util.Date/),
  ),
  known('a missing group is literal text', /Router/, javaRefuses(/No group|Illegal group reference/)),
  known(
    'renaming a missing field does nothing',
    /ReplaceField/,
    javaRefuses(/not a valid field name|Invalid Java object/),
  ),
  known(
    'any schema is accepted, and so are no settings',
    /SetSchemaMetadata/,
    javaRefuses(/Neither schema name|non-struct type/),
  ),
  known('a time without a schema is a number', /TimestampConverter/, javaRefuses(/java.util.Date does not have/)),
  known(
    'whole blocks can be added, and a record without a route keeps its topic',
    /NewRecordState/,
    javaRefuses(/Mismatching schema|schemas do not match|not of type STRING|z is not a valid|"schema" is null/),
  ),
  known(
    'truncations, nulls and more column types are accepted',
    /EventRouter/,
    javaRefuses(/found: null|is not of type|Date cannot be cast|"(this.text|kafkaPartition)" is null|find field z/),
  ),
]

const REFUSED = [
  known('no field overwrites another', /Flatten|ReplaceField/, weRefuse(/two fields would have/)),
  known('a replacement must fit its field', /MaskField/, weRefuse(/does not fit the type/)),
  known('a nested field is not left in clear text', /MaskField/, weRefuse(/it is nested in another field/)),
  known('a number has no type suffix', /Cast/, weRefuse(/"1f"/)),
  known(
    'the default of a null must be castable',
    /Cast/,
    (difference, testCase) =>
      weRefuse(/cast/i)(difference, testCase) && /"default".*"payload":null}$/.test(input(testCase)),
  ),
  known(
    'JavaScript lacks some syntax',
    /RegexRouter|TopicNameMatches/,
    weRefuse(/(\+\+|\(\?>|\w\(\?i\)).*Invalid regex/),
  ),
  known(
    'dates end in the year 275760',
    /TimestampConverter/,
    (difference, testCase) =>
      weRefuse(/out of the range of dates/)(difference, testCase) ||
      (isSchemaless(testCase) &&
        /^(milli)?seconds/.test(testCase.settings['unix.precision'] ?? 'milliseconds') &&
        otherTime(/^/, /1700000000123999/)(difference, testCase)),
  ),
]

const SCHEMAS = [
  known(
    'the fields of array elements are in the order of the payload',
    /EventRouter/,
    ({ path, own }) => path.endsWith('items.fields.order') && own === 'b,c',
  ),
  known(
    'a struct stays optional',
    /Flatten|HeaderFrom|InsertField|ReplaceField|EventRouter/,
    ({ path, own }) => /(schema|items)\.optional$/.test(path) && own === true,
  ),
  known(
    'a cast drops what described the old type',
    /Cast/,
    ({ path, own }) => /\.(doc|parameters)$/.test(path) && own === undefined,
  ),
  known(
    'added metadata keeps its default',
    /NewRecordState/,
    ({ path, java }) => /(snapshot|before_a|after_b)\..*default$/.test(path) && java === undefined,
  ),
  known('__deleted comes last, and unknown metadata is null', /NewRecordState/, ({ path, own, java }) => {
    const others = (order: unknown): string =>
      String(order)
        .split(',')
        .filter((name) => !/__deleted|nothing/.test(name))
        .join()
    return path.endsWith('.order') ? others(own) === others(java) : path.endsWith('nothing') && java === undefined
  }),
]

const VALUES = [
  known('a null stays null', /Cast|HeaderFrom|SetSchemaMetadata|TimestampConverter|EventRouter/, keepsNull),
  known(
    'dropping fields keeps the nulls of the others',
    /NewRecordState/,
    (difference, testCase) => 'drop.fields.header.name' in testCase.settings && keepsNull(difference, testCase),
  ),
  known(
    'a null is no route',
    /NewRecordState/,
    ({ path, java }, testCase) => path === 'topic' && java === 'eu' && input(testCase).includes('"a":null'),
  ),
  known('a missing field stays missing', /Cast|MaskField/, ({ own, java }) => own === undefined && java === null),
  known(
    'a missing partition or timestamp is null',
    /InsertField/,
    ({ own, java }) => own === null && java === undefined,
  ),
  known(
    'Java 17 prints some floats with a needless digit',
    /Cast|MaskField/,
    ({ own, java }, testCase) =>
      /float32|"float"/.test(testCase.settings['spec'] ?? input(testCase)) &&
      typeof own === 'number' &&
      typeof java === 'number' &&
      Math.fround(own) === Math.fround(java),
  ),
  known(
    'a number without a schema is neither an integer nor a float',
    /MaskField/,
    ({ own, java }, testCase) => isSchemaless(testCase) && Math.trunc(Number.parseFloat(String(own))) === java,
  ),
  known(
    'the whole name is replaced, also if a prefix matches',
    /RegexRouter/,
    ({ path }, { settings }) => path === 'topic' && /[*+]\?|a\|aa/.test(settings['regex'] ?? ''),
  ),
  known(
    "Debezium's times have their own unit",
    /TimestampConverter/,
    otherTime(/^/, /io.debezium.time.(Micro|Nano)?Timestamp/),
  ),
  known(
    'a timestamp keeps its date and its time of day',
    /Cast/,
    ({ own, java }) => typeof own === 'string' && /^\d{4}-.*T/.test(own) && own.split('T').includes(String(java)),
  ),
  known(
    'text is written in UTC, whatever zone was parsed',
    /TimestampConverter/,
    ({ own, java }) =>
      / (CET|PST) /.test(String(java)) &&
      Date.parse(String(own)) === Date.parse(String(java).replace('CET', 'GMT+0100')),
  ),
  known(
    'a date up to 1970 is not written as a time',
    /Cast/,
    ({ own, java }) => /^(1969-12-31|1970-01-01)$/.test(String(own)) && java === '00:00:00.000Z',
  ),
  known('a decimal has no exponent', /Cast/, ({ own, java }) => own === '0.00000001' && java === '1E-8'),
  known(
    'a null payload with a default is empty, also in an envelope',
    /EventRouter/,
    (difference, testCase) =>
      difference.path === 'value' &&
      keepsNull({ ...difference, java: (difference.java as { payload: unknown } | null)?.payload }, testCase),
  ),
  known('microseconds are not milliseconds', /TimestampConverter/, otherTime(/SSS/, /:00\.123456Z/)),
  known('PM counts beside HH', /TimestampConverter/, otherTime(/HH:mm a/, /03:00 PM/)),
  known('the month and day count beside YYYY', /TimestampConverter/, otherTime(/YYYY-MM/, /"2024-/)),
  known('the calendar is Gregorian before 1582, too', /TimestampConverter/, otherTime(/^/, /"24-01-02/)),
  known(
    'without a mode, the older settings apply',
    /NewRecordState/,
    (_, testCase) =>
      !('delete.tombstone.handling.mode' in testCase.settings) &&
      (testCase.settings['delete.handling.mode'] === 'rewrite' || /"op":"d"|^$|"payload":null}$/.test(input(testCase))),
  ),
  known('without a mode, no event is lost', /NewRecordState/, weRefuse(/cannot flatten/)),
  known(
    'a delete without its old row is not lost',
    /NewRecordState/,
    ({ java }, testCase) => java === 'dropped' && /"before":null.*"op":"d"/.test(input(testCase)),
  ),
  known(
    'an array is expanded like an object',
    /EventRouter/,
    ({ path }, testCase) =>
      path.startsWith('value') &&
      'table.expand.json.payload' in testCase.settings &&
      input(testCase).includes('"payload":"['),
  ),
]

export const KNOWN_DIFFERENCES: readonly KnownDifference[] = [...ACCEPTED, ...REFUSED, ...SCHEMAS, ...VALUES]

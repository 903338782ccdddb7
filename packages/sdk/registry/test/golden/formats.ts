import type { Format } from '@millrace/client'
import { schemaRegistry } from '../../src/index.ts'
import * as schemas from './schemas.ts'

/** The formats with which the recorded values are written. */
export function formats(url: string): Record<keyof typeof schemas.values, Format<unknown>> {
  const registry = schemaRegistry({ url })
  const proto = {
    schema: schemas.protoOrders,
    references: [{ name: 'shop/money.proto', subject: 'millrace/money.proto', schema: schemas.protoMoney }],
  }
  return {
    avro: registry.avro({
      schema: schemas.avroOrder,
      references: [{ name: 'shop.Money', schema: schemas.avroMoney }],
    }),
    protobuf: registry.protobuf({ ...proto, message: 'shop.Order' }),
    'protobuf-first': registry.protobuf(proto),
    'protobuf-nested': registry.protobuf({ ...proto, message: 'Order.Address' }),
    json: registry.json({
      schema: schemas.jsonOrder,
      references: [{ name: 'money.json', schema: schemas.jsonMoney }],
    }),
    key: registry.avro({ schema: '"string"' }),
  }
}

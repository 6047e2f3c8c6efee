openapi: 3.0.3
info: {title: Orders, version: 1.0}
servers:
  - url: https://orders.test/{version}
    variables: {version: {default: v1}}
paths:
  /orders:
    get:
      parameters:
        - $ref: '#/components/parameters/schema'
        - {name: X-Count, in: header, schema: &integer {type: integer}}
        - {name: after, in: query, schema: {type: integer, format: int64}}
        - {name: page, in: cookie, schema: *integer}
        - {name: day, in: query, schema: {type: string, enum: [2024-01-01]}}
        - {name: filter, in: query, content: {application/json: {schema: {required: [a]}}}}
      responses:
        200: {description: An order, content: {application/json: {schema: {$ref: '#/components/schemas/Order'}}}}
        4XX: {description: An error, content: {application/json: {schema: {required: [error]}}}}
    post:
      requestBody:
        required: true
        content:
          application/json: &order {schema: {$ref: '#/components/schemas/Order'}}
          application/x-www-form-urlencoded: *order
          multipart/form-data: *order
  /orders/latest: {get: {}}
  /orders/{order-id}:
    parameters: [{name: order-id, in: path, required: true, schema: {<<: *integer, format: int32}}]
    get: {}
components:
  securitySchemes:
    key: {type: apiKey, in: header, name: apikey}
  parameters:
    schema: {name: limit, in: query, schema: {type: integer, maximum: 10, exclusiveMaximum: true}}
  schemas:
    Order:
      type: object
      required: [id, item, pin]
      properties:
        id: {type: integer, readOnly: true}
        item: {type: string, pattern: '^[a-z]+$'}
        pin: {type: integer, writeOnly: true}
        parent: {nullable: true, allOf: [{$ref: '#/components/schemas/Order'}]}
        payment:
          oneOf: [{$ref: '#/components/schemas/Card'}, {$ref: '#/components/schemas/Cash'}]
          discriminator: {propertyName: kind, mapping: {card: '#/components/schemas/Card'}}
    Card: {required: [number]}
    Cash: {type: object}

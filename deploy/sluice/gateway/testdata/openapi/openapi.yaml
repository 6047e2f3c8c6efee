openapi: 3.1.0
info: {title: Pet Shop, version: 1, description: '${{ env "DECK_UNSET" }}'}
servers:
- url: https://pets.test:{port}/v1
  variables: {port: {default: "8443"}}
x-kong-service-defaults: {read_timeout: 10000000}
paths:
  /pets:
    post:
      operationId: addPet
      requestBody: {$ref: "#/components/requestBodies/Pet"}
      responses: &ok
        200: {description: OK, content: {application/json: {example: {name: Rex}}}}
    put:
      x-kong-plugin-request-validator:
      requestBody: {$ref: "#/components/requestBodies/Pet"}
      responses: *ok
  /pets/{pet-id}:
    parameters:
    - {name: pet-id, in: path, required: true, schema: {type: integer, exclusiveMinimum: 0}}
    get: {x-kong-plugin-request-validator: {}, responses: *ok}
  /pets/{pet-id}.json:
    x-kong-plugin-key-auth: {$ref: "#/components/x-kong/key"}
    get:
      servers: [{url: "http://export.test"}]
      responses: *ok
  /pets/mine:
    get: {responses: *ok}
components:
  x-kong:
    key: {config: {realm: "no"}}
  requestBodies:
    Pet: {content: {application/json: {schema: {$ref: "#/components/schemas/Pet"}}}}
  schemas:
    Pet:
      type: object
      required: [name]
      properties: {name: {type: [string, "null"]}, mother: {$ref: "#/components/schemas/Pet"}, extra: true}

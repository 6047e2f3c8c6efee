# The only changes needed to run Sluice instead of Kong.
services:
  kong-migrations:
    image: sluice/kong:${DEMO_TAG:-latest}
  kong-migrations-up:
    image: sluice/kong:${DEMO_TAG:-latest}
  kong:
    image: sluice/kong:${DEMO_TAG:-latest}
